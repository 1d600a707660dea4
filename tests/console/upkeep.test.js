// Promise: the rarer tasks of a merchant need neither a config file nor a command. Each task begins on Stock, needs at
// most six clicks, and is judged by what the shop shows.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { createServer, request as forward } from "node:http";
import { after, before } from "node:test";
import {
  Node, Shop, browse, click, eventually, field, fill, follow, inspect, page, people, press, scan, sees, stop, task,
} from "./world.js";

const SKUS = Array.from({ length: 30 }, (_, n) => `SIM-${String(n + 1).padStart(3, "0")}`);
let node, shop, simulated;
let validSecret = "first-secret-0123456789";

// A simulated shop has one key for life. This proxy in front of it accepts only `validSecret`.
const front = createServer((request, response) => {
  const basic = (secret) => `Basic ${btoa(`${simulated["api.consumer_key"]}:${secret}`)}`;
  const { method, headers } = request;
  if (headers.authorization === basic(validSecret)) headers.authorization = basic(simulated["api.consumer_secret"]);
  const relay = (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers));
  request.pipe(forward(simulated["api.base_url"] + request.url, { method, headers }, relay).on("error", () => response.destroy()));
});

before(async () => {
  await new Promise((resolve) => front.listen(0, "127.0.0.1", resolve));
  [node, shop] = await Promise.all([Node.firstStart(), Shop.start("woocommerce", "--items", "31", "--quantity", "20")]);
  shop.type("delete SIM-031");
  simulated = shop.settings;
  shop.settings = { ...simulated, "api.base_url": `http://127.0.0.1:${front.address().port}`, "api.consumer_secret": validSecret };
  shop.settings["poll.products"] = "2s";
  [people.Ann] = await Promise.all([browse(node), shop.connect(node)]);
});
after(() => stop().then(() => front.close()));

async function openShop(link) {
  await follow(/^Shops$/);
  await follow(/^woocommerce$/);
  await follow(link);
}

task("Ann", "become the owner", async () => {
  await page.goto(node.ownerLink);
  await fill({ "Your name": "Ann", "New password": "correct horse" });
  await press("Save and sign in");
  await sees(page, "To do");
});

task("Ann", "read the help for a page", async () => {
  await follow(/^Stock$/);
  await follow("Help");
  await page.getByRole("heading", { level: 1, name: "Change stock" }).waitFor();
  await follow("Count stock");
  await page.getByRole("img", { name: "A count" }).evaluate((image) => image.decode());
  await inspect(page, "help");
});

task("Ann", "edit 30 products once, although the response is lost", async () => {
  await follow(/^Stock$/);
  await click(field("Select all"));
  await press("Edit selected");
  await page.waitForURL("**/stock/edit?*");
  await fill(Object.fromEntries(SKUS.map((sku) => [`On hand of ${sku}`, sku === "SIM-030" ? "25" : "+5"])));
  await page.route("**/stock/edit?*", async (route) => {
    await route.fetch({ headers: { ...route.request().headers(), "sec-fetch-site": "same-origin" } });
    await route.abort();
  }, { times: 1 });
  await press("Save all");
  await sees(page, "The server did not");
  await press("Save all");
  await sees(page, "Saved: 30 stock levels");
  assert.equal((await node.api("GET", "/v1/stock/SIM-001")).on_hand, 25);
  await shop.shows(Object.fromEntries(SKUS.map((sku) => [sku, 25])));
});

task("Ann", "add a product before the shop lists it", async () => {
  await follow(/^Stock$/);
  await follow("Add a product");
  await fill({ SKU: "SIM-031", "Product name": "Blue mug", "On hand": "7" });
  await press("Add the product");
  await sees(page, "SKU SIM-031");
  shop.type("remake SIM-031 0");
  await shop.shows({ "SIM-031": 7 });
});

task("Ann", "change the shop's key", async () => {
  validSecret = "second-secret-0123456789";
  await node.run("stock", "receive", "SIM-001", "1");
  await openShop(/^Connection$/);
  await follow("Change the key or settings");
  await fill({ "Consumer key": simulated["api.consumer_key"], "Consumer secret": validSecret });
  await inspect(page, "change-key");
  await shop.shows({ "SIM-001": 25 });
  await press("Check and connect");
  await sees(page, "has passed its checks");
  await shop.shows({ "SIM-001": 26 });
});

task("Ann", "order goods", async () => {
  await follow("Purchasing");
  await field("These goods").selectOption("true");
  await fill({ "Purchase order": "PO-1", List: "SIM-002 10\nSIM-003 10" });
  await press("Show the differences");
  await press("Apply");
  await sees(page, "20 units on the way");
});

task("Ann", "receive a part, from a scanner that types a comma", async () => {
  await follow("Purchasing");
  await follow("PO-1");
  await click(field("Scan"));
  await scan("SIM-002,3", "SIM-002");
  await sees(page, /SIM-002\)? 4 Take back/);
  await press("Show the differences");
  await sees(page, "6 open");
  await inspect(page, "partial-receipt");
  await press("Apply");
  await shop.shows({ "SIM-002": 29, "SIM-003": 25 });
});

task("Ann", "receive the rest", async () => {
  await follow("Purchasing");
  await press("All arrived");
  await sees(page, "16 units received");
  await shop.shows({ "SIM-002": 35, "SIM-003": 35 });
});

task("Ann", "go on after a restart, during which the shop sold", async () => {
  await follow(/^Stock$/);
  await node.kill();
  shop.type("sell SIM-001 2");
  await shop.shows({ "SIM-001": 24 });
  await node.restart();
  await eventually(async () => assert.equal(await page.locator("#sku-SIM-001 [data-label=Available]").innerText(), "24"));
  await fill({ "On hand of SIM-001": "+1", Reason: "Found" });
  await press("Save");
  await shop.shows({ "SIM-001": 25 });
});

task("Ann", "see the oversells that were prevented", async () => {
  await openShop("Checkout protection");
  await press("Show the pairing code");
  const { secret, urls } = JSON.parse(atob(await field("Pairing code").inputValue()));
  const lines = [{ listing: "1004", sku: "SIM-004", quantity: 26 }];
  for (const message of [{ type: "status" }, { type: "hold", order: "9001", hold_s: 600, lines }]) {
    const [body, seconds] = [JSON.stringify({ ...message, at_ms: Date.now() }), Math.floor(Date.now() / 1000)];
    const code = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64")).update(`${message.type}.${seconds}.${body}`);
    const headers = { "webhook-id": message.type, "webhook-timestamp": seconds, "webhook-signature": `v1,${code.digest("base64")}` };
    assert.equal((await fetch(urls[0], { method: "POST", headers, body })).status, 200);
  }
  await sees(page, "Oversells prevented 1");
  await follow("Home");
  await sees(page, "Oversells prevented at checkout 1");
  await inspect(page, "overview-prevented");
  await shop.shows({ "SIM-004": 25 });
});

task("Ann", "dismiss an item", async () => {
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "SIM-005", quantity: 3, location: "attic" }] });
  await follow("Home");
  await follow("Needs attention");
  const item = page.getByRole("listitem").filter({ hasText: "attic" });
  await click(item.locator(".hide").getByRole("button", { name: "Dismiss" }));
  await item.waitFor({ state: "detached" });
  await sees(page, "1 item snoozed or dismissed");
  await inspect(page, "dismissed");
  await shop.shows({ "SIM-005": 25 });
});

task("Ann", "remove the shop", async () => {
  await openShop("Disconnect");
  await click(field("Set them to 0"));
  await click(field("Close them as shipped"));
  await inspect(page, "remove-shop");
  await press("Disconnect");
  await shop.shows(Object.fromEntries(SKUS.map((sku) => [sku, 0])));
  await eventually(() => assert.rejects(node.api("GET", "/v1/channels/woocommerce")));
  const { on_hand, committed } = await node.api("GET", "/v1/stock/SIM-001");
  assert.deepEqual([on_hand, committed], [25, 0]);
});
