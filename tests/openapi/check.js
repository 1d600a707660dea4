// Compares each answer that the nodes of a test run gave with their OpenAPI document: node check.js DIR [--partial]
//
// The nodes write both into DIR (src/api/openapi/recorded.rs). A client that is generated from the document fails on a status,
// a type or a field that the document does not have. Each operation must also have succeeded once, or its response was never
// compared. `--partial` allows untested operations, for a run in which tests were skipped.
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import Ajv from "ajv/dist/2020.js";
import { documentFaults } from "./document.js";

const dir = process.argv[2];
const isPartial = process.argv[3] === "--partial";
const document = JSON.parse(readFileSync(join(dir, "openapi.json")));
const formats = { "date-time": /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/, date: /^\d{4}-\d\d-\d\d$/ };
// The logger would warn of each format that is not checked, such as int64.
const ajv = new Ajv({ strict: false, formats, logger: false }).addSchema(document, "api");
const escaped = (part) => encodeURIComponent(part.replaceAll("~", "~0").replaceAll("/", "~1"));
// A path with fewer parameters comes first, as in the router.
const paths = Object.keys(document.paths)
  .sort((one, other) => one.split("{").length - other.split("{").length)
  .map((path) => ({ path, pattern: new RegExp(`^${path.replace(/\{\w+\}/g, "[^/]*")}$`) }));

/** The fault of an answer to an operation, or nothing. */
function fault(path, method, status, type, body) {
  const response = document.paths[path][method].responses[status];
  if (!response) return "the status is not listed";
  if (type === "-" && !response.content) return;
  const content = response.content?.[type];
  if (!content) return `the type ${type} is not listed`;
  if (!content.schema || !type.endsWith("json") || !body) return;
  const place = ["paths", path, method, "responses", status, "content", type, "schema"];
  const validate = ajv.getSchema(`api#/${place.map(escaped).join("/")}`);
  if (!validate(JSON.parse(body))) return ajv.errorsText(validate.errors).replace(/\/\d+/g, "/N");
}

const faults = new Map(documentFaults(document, ajv).map((why) => [why, ""]));
const succeeded = new Set();
let answers = 0;
for (const file of readdirSync(dir).filter((name) => name.endsWith(".log"))) {
  const bytes = readFileSync(join(dir, file));
  // The last record of a killed node may have no end.
  for (let from = 0, to; (to = bytes.indexOf(0, from)) >= 0; from = to + 1) {
    const [, verb, asked, status, type, body] = bytes.toString("utf8", from, to).match(/^(\S+) (\S+) (\d+) (\S+) (.*)$/s);
    const method = verb.toLowerCase();
    const path = paths.find(({ pattern }) => pattern.test(asked))?.path;
    // The document has no operation for these, and their answers say so.
    if (!document.paths[path]?.[method]) continue;
    const operation = `${verb} ${path}`;
    answers += 1;
    if (status < 400) succeeded.add(operation);
    const why = fault(path, method, status, type, body);
    if (why) faults.set(`${operation} ${status}: ${why}`, body.slice(0, 300));
  }
}

const operations = Object.entries(document.paths).flatMap(([path, item]) => Object.keys(item).map((method) => `${method.toUpperCase()} ${path}`));
const untested = operations.filter((operation) => !succeeded.has(operation));
if (untested.length) console.error(`these operations succeeded in no test: ${untested.join(", ")}`);
for (const [why, body] of faults) console.error(`${why}\n    ${body}`.trim());
console.log(`${answers} answers of ${succeeded.size} operations were compared with /openapi.json; faults: ${faults.size}`);
process.exitCode = faults.size || !answers || (untested.length && !isPartial) ? 1 : 0;
