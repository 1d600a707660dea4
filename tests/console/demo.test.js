// An evaluator leaves if the console opens empty, a button does nothing, or trying the console breaks a promise.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Node, browse, eventually, inspect, sees, stop } from "./world.js";

const PROGRAM = process.env.STOCKRAFT ?? join(import.meta.dirname, "../../target/debug/stockraft");
const node = Object.assign(new Node(), { token: "demo-token-0123456789abcdef" });
let demo, ended, page, url;
let output = "";

const checkout = () => node.api("GET", "/v1/channels/generic/checkout");
const record = (movements) => node.api("POST", "/v1/movements", { movements });

async function press(name) {
  const [response] = await Promise.all([page.waitForResponse(/\/actions\//), page.getByRole("button", { name }).click()]);
  assert.equal(response.status(), 202);
}

/** Reserves the ports of three nodes and the page. A bound UDP port is a reservation, as in the test kit. */
async function basePort() {
  for (let base = 21_000; base < 32_000; base += 30) {
    try {
      for (const offset of [0, 1, 2, 3, 10, 11, 12, 20, 21, 22]) {
        await once(createSocket("udp4").unref().bind(base + offset, "127.0.0.1"), "listening");
        const server = createServer().listen(base + offset, "127.0.0.1");
        await once(server, "listening");
        await once(server.close(), "close");
      }
      return base;
    } catch (error) {
      if (error.code !== "EADDRINUSE") throw error;
    }
  }
  assert.fail("no ports are free");
}

/** Waits until the page has this stock, and each shop shows it. The first shop may show another quantity. */
async function shopsShow(units, first = units) {
  const expected = [units, first, units, units, units, units];
  await eventually(async () => assert.deepEqual((await page.locator("#units, #shops strong").allInnerTexts()).map(Number), expected, output));
}

before(async () => {
  const port = await basePort();
  [node.url, url] = [1, 3].map((offset) => `http://127.0.0.1:${port + offset}`);
  demo = spawn(PROGRAM, ["demo", "--calm", "--rate", "0", "--channels", "woocommerce,generic", "--base-port", port]);
  ended = once(demo, "close");
  process.on("exit", () => demo.kill("SIGKILL"));
  for (const stream of [demo.stdout, demo.stderr]) stream.setEncoding("utf8").on("data", (text) => (output += text));
  page = await browse(node);
  await eventually(() => assert.match(output, /Open the console/));
  await page.goto(url);
  await shopsShow(10);
});

after(async () => {
  demo.kill("SIGKILL");
  await stop();
});

test("the console opens with real figures, and without an alert", async (context) => {
  await sees(page, "The shops are open");
  const [home] = await Promise.all([page.context().waitForEvent("page"), page.getByRole("link", { name: "Open the console" }).click()]);
  context.after(() => home.close());
  await sees(home, /65 of 65.*Value at cost \D?102,\d{3}/);
  assert.equal((await checkout()).oversells_prevented, 1);
  await sees(home, "Your shops match your stock");
  assert.doesNotMatch(await home.locator("body").innerText(), /Set up backups/);
  assert.equal(typeof (await node.api("GET", "/v1/stock/TEE-00")).cost, "string");
  const attention = await node.api("GET", "/v1/attention");
  assert.doesNotMatch(JSON.stringify(attention), /dead_messages/);
  // A busy machine can make a server slow.
  assert.deepEqual(attention.groups.filter(({ kind }) => kind !== "server"), []);
  await eventually(async () => assert.equal((await node.api("GET", "/v1/channels/woocommerce/checkout")).plugin_update, null));
});

test("the shops follow a sale and an adjustment", async () => {
  assert.equal((await fetch(`${url}/actions/race`, { method: "POST" })).status, 403);
  assert.equal((await fetch(`${url}/actions/steal`, { method: "POST", headers: { "stockraft-demo": "1" } })).status, 404);
  await press("Buy one: shopify-us");
  await shopsShow(9);
  await record([{ id: "damaged", kind: "adjustment", sku: "TEE-SIGNED", quantity: -3 }]);
  await shopsShow(6);
});

test("a race does not wait for a paused shop", async () => {
  await node.api("POST", "/v1/channels/shopify-eu/pause", {});
  await press("Race for the last one");
  await shopsShow(0, 6);
  await eventually(async () => assert.equal((await checkout()).oversells_prevented, 2));
  await node.api("POST", "/v1/channels/shopify-eu/resume");
  await shopsShow(0);
  await press("Receive 10");
  await shopsShow(10);
});

test("the demo restocks, and keeps its checkouts protected", async () => {
  const { heard_at: heardAt } = await checkout();
  const skus = Array.from({ length: 12 }, (_, n) => `TEE-${String(n).padStart(2, "0")}`);
  await record(skus.map((sku) => ({ id: `flood-${sku}`, kind: "adjustment", sku, quantity: -600 })));
  await eventually(async () => {
    const { items } = await node.api("GET", "/v1/stock/TEE-11/movements");
    assert.equal(items.filter(({ kind, quantity }) => kind === "receipt" && quantity >= 600).length, 2);
  });
  await eventually(async () => assert.notEqual((await checkout()).heard_at, heardAt));
  assert.equal((await checkout()).status, "protected");
});

test("a killed region and the visitor's changes do not fail the verdict", async () => {
  // The simulated shelf knows nothing of this sale.
  await record([{ id: "by-phone", kind: "sale", sku: "TEE-00", quantity: 40 }]);
  await inspect(page, "demo");
  await press("Kill: us");
  await sees(page, "us Down");
  demo.kill("SIGINT");
  await sees(page, "The demo has ended");
  assert.deepEqual(await ended, [0, null], output);
  assert.match(output, /orders, each counted once.*none oversold.*not judged: \d+ differences in the quantities.*every other promise was kept/s);
});
