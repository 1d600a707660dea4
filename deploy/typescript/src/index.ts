// `build.js` generates `schema` from the OpenAPI document.
export type { components, operations, paths } from "./schema.js";
export { ApiError, type ConnectionOptions } from "./topic.js";
export { Worker, type Handler, type Message, type Topics, type WorkerOptions } from "./worker.js";
