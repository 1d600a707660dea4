// One address serves people and shops. It must not expose the API, or the console of a node that has not asked for it.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { Node, TOKENS, browse, eventually, stop } from "./world.js";

after(stop);

test("the public listener serves the console on request, and its address is filled in", async () => {
  const node = await Node.found();
  const get = (path) => fetch(node.webhooks + path, { headers: { authorization: `Bearer ${TOKENS.owner}` } });
  for (const path of ["/", "/console/stock"]) assert.equal((await get(path)).status, 404, path);

  await node.kill();
  const listen = 'listen = { public_console = true, public_urls = ["https://stock.example"],';
  writeFileSync(node.config, readFileSync(node.config, "utf8").replace("listen = {", listen));
  await node.restart();
  await eventually(async () => assert.ok((await fetch(`${node.url}/readyz?leader`)).ok));
  for (const path of ["/v1/stock", "/metrics", "/cluster/status"]) assert.equal((await get(path)).status, 404, path);
  assert.equal((await get("/")).headers.get("strict-transport-security"), null);

  const page = await browse({ url: node.webhooks });
  await page.goto(`/#token=${TOKENS.owner}`);
  await page.getByRole("heading", { level: 1, name: "Home" }).waitFor();
  await page.goto("channels/connect?kind=shopify");
  assert.equal(await page.getByLabel("Public address").inputValue(), "https://stock.example");
});
