// Promise: a merchant runs a week in the browser alone. Each task begins on Home, needs at most six clicks, and is
// judged by what the shops show.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Node, Shop, eventually, file, inspect, open, sees, stop } from "./world.js";

const CLICKS_MAX = 6;
const sku = (number) => `SIM-${String(number).padStart(3, "0")}`;
let node, shopify, ebay, page, clicks;

before(async () => {
  const items = ["--items", "60", "--quantity", "20"];
  [node, shopify, ebay] = await Promise.all([Node.found(), Shop.start("shopify", ...items), Shop.start("ebay", ...items)]);
  page = await open(node);
});
after(stop);

const role = (kind, name) => page.getByRole(kind, { name }).first();
const field = (name) => page.getByLabel(name).first();

async function click(target) {
  clicks += 1;
  await target.click();
}

/** Types into a field. That takes a click unless it has the focus. */
async function type(target, text) {
  if (!(await target.evaluate((element) => element === document.activeElement))) await click(target);
  await target.fill(text);
}

async function go(name) {
  await click(page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }));
  await page.getByRole("heading", { level: 1, name }).waitFor();
  await page.waitForLoadState();
}

async function find(code) {
  await go("Stock");
  await type(role("searchbox"), code);
  await eventually(async () => assert.equal(await page.locator("tbody tr").count(), 1));
  await click(page.locator("tbody a").first());
}

const bothShow = (expected) => Promise.all([shopify.shows(expected), ebay.shows(expected)]);
const has = (code, kind, units) => eventually(async () => assert.equal((await node.api("GET", `/v1/stock/${code}`))[kind], units));

// The tasks build on each other, so one that fails ends the week.
let isOnTrack = false;

function task(name, steps) {
  test(name, async (context) => {
    assert.ok(isOnTrack, "an earlier task has failed");
    isOnTrack = false;
    await page.goto("overview");
    clicks = 0;
    await steps();
    context.diagnostic(`${name}: ${clicks} clicks`);
    assert.ok(clicks <= CLICKS_MAX, `${clicks} clicks`);
    isOnTrack = true;
  });
}

test("connect a shop", async () => {
  await inspect(page, "stock-empty");
  await role("link", "Connect a shop").click();
  await role("link", "eBay").click();
  await page.getByText("More", { exact: true }).click();
  for (const [key, value] of Object.entries({ ...ebay.settings, "api.client_secret": "not the secret", webhook_url: node.webhooks })) {
    await page.locator(`[name="set.${key}"]`).fill(value);
  }
  await field("Further settings").fill("rate.per_second=100\npoll.every=2s");
  await role("button", "Check and connect").click();
  await page.locator(".message.bad").waitFor();
  await inspect(page, "connect");
  await page.locator('[name="set.api.client_secret"]').fill(ebay.settings["api.client_secret"]);
  await role("button", "Check and connect").click();
  await sees(page, "Whose quantities are right?");
  await inspect(page, "connection");
  await role("button", "Continue").click();
  await sees(page, "Stay as they are");
  await inspect(page, "live");
  await role("button", "Go live").click();
  await sees(page, "ebay is live");
  await shopify.connect(node);
  shopify.type("sell SIM-001 3");
  await ebay.shows({ "SIM-001": 17, "SIM-002": 20 });
  isOnTrack = true;
});

task("keep 2 back on eBay", async () => {
  await go("Shops");
  await go("Rules");
  await type(field("Safety stock on ebay"), "2");
  await sees(page, "ebay: 60 listings will change");
  await ebay.shows({ "SIM-002": 20 });
  await inspect(page, "rules");
  await click(role("button", "Save the rule"));
  await Promise.all([ebay.shows({ "SIM-002": 18 }), shopify.shows({ "SIM-002": 20 })]);
});

task("see why a shop shows 0", async () => {
  shopify.type("sell SIM-002 19");
  await ebay.shows({ "SIM-002": 0 });
  await find("sim-002");
  await sees(page, "ebay shows 0: 1 available, 2 as safety stock.");
  await sees(page, /Sold 19 20 1 shopify Order \d{4} /);
  await inspect(page, "sku");
  await node.api("POST", "/v1/changes/last/undo");
  await ebay.shows({ "SIM-002": 1 });
});

task("make a 3-pack", async () => {
  await find("SIM-004");
  await click(page.getByText("Make it a bundle"));
  await type(field("Units of a part"), "3");
  await page.keyboard.press("Tab");
  await type(field("SKU of a part"), "SIM-003");
  await click(role("button", "Save the bundle"));
  await click(role("button", "Count it to 0, and save the bundle"));
  await bothShow({ "SIM-004": 6 });
  ebay.type("sell SIM-004 2");
  await shopify.shows({ "SIM-003": 14, "SIM-004": 4 });
});

task("rename a SKU", async () => {
  await find("SIM-001");
  await click(page.getByText("Rename", { exact: true }));
  await type(field("New SKU"), "MUG/blue");
  await click(role("button", "Rename it"));
  await sees(page, /SKU MUG\/blue .*was SIM-001/);
  ebay.type("sell SIM-001 2");
  await shopify.shows({ "SIM-001": 15 });
});

task("receive 50 lines", async () => {
  const lines = Array.from({ length: 50 }, (_, line) => `${sku(11 + line)}\t24`).join("\n");
  await go("Purchasing");
  await type(field("Purchase order"), "PO-101");
  await type(field("List"), lines.replace("SIM-060", "SIM-60"));
  await click(role("button", "Show the differences"));
  await sees(page, /Line 50: there is no SKU or barcode "SIM-60"; is "SIM-0\d0" meant/);
  await page.getByLabel("Create unknown SKUs").waitFor();
  assert.doesNotMatch(await page.locator("#preview").innerText(), /--new-skus/);
  await type(field("List"), lines);
  await click(role("button", "Show the differences"));
  await sees(page, "1,200 units added to 50 stock levels");
  await inspect(page, "receive");
  await click(role("button", "Apply"));
  await bothShow({ "SIM-011": 44, "SIM-060": 44 });
});

task("receive a further delivery", async () => {
  await go("Purchasing");
  await click(role("link", "PO-101"));
  await type(field("List"), "SIM-011 24");
  await click(role("button", "Show the differences"));
  await sees(page, "this list comes on top");
  await click(role("button", "Apply"));
  await bothShow({ "SIM-011": 68, "SIM-060": 44 });
});

task("count stock", async () => {
  await node.api("PUT", "/v1/skus/SIM-005", { barcode: "4006381333931" });
  await go("Count");
  for (const code of ["4006381333931", "4006381333931", "SIM-006 17", "4006381333931"]) {
    await type(field("Scan"), code);
    await page.keyboard.press("Enter");
  }
  // Goods that arrive after their line come on top of it. A later line includes them.
  const began = Date.now();
  await eventually(() => assert.ok(Date.now() > began + 2000));
  await node.run("stock", "receive", "SIM-006", "10");
  await node.run("stock", "receive", "SIM-007", "4");
  const received = Date.now();
  await eventually(() => assert.ok(Date.now() > received + 2000));
  await type(field("Scan"), "SIM-007 20");
  await page.keyboard.press("Enter");
  await click(role("button", "Show the differences"));
  await sees(page, "SIM-005 at main 20 3 −17");
  await sees(page, "17 counted, and 10 recorded since then");
  await inspect(page, "count");
  await click(role("button", "Apply"));
  await bothShow({ "SIM-005": 3, "SIM-006": 27, "SIM-007": 20 });
});

task("upload a file with unusual columns", async () => {
  await go("Stock");
  await go("Changes");
  clicks += 3;
  await field("Upload a file").setInputFiles(file("wrong.csv", "SKU;Price;Left\nSIM-007;9;0\nSIM-008;9;0\n"));
  await field("On hand").selectOption("Left");
  await sees(page, "40 units removed from 2 stock levels");
  await inspect(page, "changes");
  await click(role("button", "Apply"));
  await bothShow({ "SIM-007": 0, "SIM-008": 0 });
});

task("undo a wrong import", async () => {
  await go("Stock");
  await node.run("stock", "receive", "SIM-008", "5");
  await go("Changes");
  await click(role("link", "wrong.csv"));
  await sees(page, "40 units added to 2 stock levels");
  await inspect(page, "change");
  await click(role("button", "Undo this change"));
  await bothShow({ "SIM-007": 20, "SIM-008": 25 });
});

task("see what was oversold", async () => {
  await go("Stock");
  await node.api("POST", "/v1/channels/ebay/pause");
  shopify.type("sell SIM-009 20");
  await has("SIM-009", "available", 0);
  ebay.type("sell SIM-009 3");
  await has("SIM-009", "shortfall", 3);
  const [order] = (await node.api("GET", "/v1/shortfalls")).items[0].orders;
  await sees(page, "3 oversold");
  await inspect(page, "stock");
  await go("Home");
  await sees(page, "may not match your stock");
  await go("Needs attention");
  await sees(page, new RegExp(`SIM-009.*${order.order}`));
  assert.equal(await page.getByText("The shops match your stock").count(), 0);
  await go("Shops");
  await sees(page, "not updated, keeps selling");
  await inspect(page, "channels");
  await click(role("button", "Update again ebay"));
  await ebay.shows({ "SIM-009": 0 });
});

task("pause for a holiday", async () => {
  await go("Shops");
  await type(field("Sell again on"), new Date(Date.now() + 9 * 86_400_000).toISOString().slice(0, 10));
  await click(role("button", "Stop selling in these shops"));
  await bothShow({ "SIM-010": 0, "SIM-060": 0 });
  await click(role("button", "Undo"));
  await sees(page, "Undone: Stopped selling");
  await bothShow({ "SIM-010": 20, "SIM-060": 44 });
});

task("link a listing", async () => {
  await node.api("POST", "/v1/channels/ebay/unlink", { ids: ["SIM-012"] });
  await ebay.shows({ "SIM-012": 0 });
  await go("Shops");
  await click(role("link", /^ebay$/));
  await inspect(page, "channel");
  await click(role("link", /^Listings$/));
  await click(role("link", "All listings"));
  const row = page.locator("#listing-SIM-012");
  await type(role("searchbox"), "sim-012");
  await eventually(async () => assert.equal(await page.locator("tbody tr").count(), 1));
  await type(row.getByRole("textbox"), "SIM-010");
  await inspect(page, "link");
  await click(row.getByRole("button", { name: "Link" }));
  await ebay.shows({ "SIM-012": 20 });
});

task("see the 10 SKUs that run out next", async () => {
  await go("Purchasing");
  await go("Reorder");
  await eventually(async () => {
    // Sales are first measured a minute after a listing is linked, by the cluster's time. Only a command moves that.
    await node.api("PUT", "/v1/skus/SIM-060", {});
    assert.match((await page.locator("tbody tr").allInnerTexts()).slice(0, 2).join(), /SIM-009[^]*SIM-002/);
  });
});
