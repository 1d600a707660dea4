// Checks that the OpenAPI document is exact: against the source, and against the examples of the manual.
import { readFileSync, readdirSync } from "node:fs";

const root = new URL("../../", import.meta.url);
const read = (path) => readFileSync(new URL(path, root), "utf8");
const sources = (folder) =>
  readdirSync(new URL(folder, root), { recursive: true }).filter((name) => name.endsWith(".rs")).map((name) => read(folder + name)).join("\n");

/** The schemas that the JSON examples of a page may have. */
const EXAMPLES = {
  "docs/use/messages.md": /^(StockChanged|OrderChanged|ChannelEventMessage)$/,
  "docs/use/openapi.md": /^Problem$/,
  "docs/channels/generic.md": /^Adapter(Event|\w+Request|Quantities|Changes|Catalogue)$/,
  "docs/channels/checkout.md": /^Checkout(Request|Response)$/,
};

const fields = (schema) => Object.assign({}, schema?.properties, ...(schema?.allOf ?? []).map(fields));

function* files({ paths }) {
  for (const { operationId, requestBody, responses } of Object.values(paths).flatMap(Object.values)) {
    for (const [type, { schema }] of [requestBody, ...Object.values(responses)].flatMap((body) => Object.entries(body?.content ?? {}))) {
      if (!type.endsWith("json") && schema?.items) yield `${operationId}: the file is described as a list`;
    }
  }
}

function* enums(schemas, source) {
  for (const [, owner, body] of source.matchAll(/struct (\w+) \{(.*?)\n\}/gs)) {
    for (const [, name] of body.matchAll(/(\w+): .*OpenEnum</g)) {
      const field = fields(schemas[owner] ?? schemas[`ListPage_${owner}`]?.properties.items.items)[name];
      if (field && !(field.items ?? field).enum) yield `${owner}.${name} needs a row in src/api/openapi/constraints.rs`;
    }
  }
}

function* codes(schemas, source) {
  const listed = schemas.Problem.properties.type.enum;
  for (const [, code] of source.matchAll(/::(?:conflict|unprocessable)\(\s*"(\w+)"/g)) {
    if (!listed.includes(code)) yield `the code ${code} is missing in src/api/openapi/additions.json`;
  }
  const manual = read("docs/use/openapi.md");
  for (const code of [...listed, ...schemas.MovementResult.properties.code.enum.filter(Boolean)]) {
    if (!source.includes(`"${code}"`)) yield `the code ${code} is listed, but never sent`;
    if (!manual.includes(`\`${code}\``)) yield `the code ${code} is missing in docs/use/openapi.md`;
  }
}

function* examples(schemas, ajv) {
  for (const [page, pattern] of Object.entries(EXAMPLES)) {
    const validators = Object.keys(schemas).filter((name) => pattern.test(name)).map((name) => ajv.getSchema(`api#/components/schemas/${name}`));
    // An example with an ellipsis is incomplete.
    const found = [...read(page).matchAll(/```json\n([^…]*?)```|`(\{"result"[^…`]*)`/g)].map(([, block, inline]) => block ?? inline);
    if (!found.length) yield `${page} has no examples`;
    for (const text of found) {
      if (!validators.some((validate) => validate(JSON.parse(text)))) yield `${page}: no schema allows ${text}`;
    }
  }
}

/** The errors of a document, which `ajv` knows as `api`. */
export function documentFaults(document, ajv) {
  const { schemas } = document.components;
  const source = sources("src/api/");
  return [...files(document), ...enums(schemas, source), ...codes(schemas, source), ...examples(schemas, ajv)];
}
