// Promise: a merchant corrects and ends purchase orders and transfers, and the shop shows the true stock.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Node, Shop, inspect, open, sees, stop } from "./world.js";

let node, shop, page;
const button = (name) => page.getByRole("button", { name });
const incoming = async () => (await node.api("GET", "/v1/stock/SIM-001")).incoming;

before(async () => {
  node = await Node.found(`ledger = { locations = ["main", "north"] }`);
  shop = await Shop.start("woocommerce", "--items", "1", "--quantity", "100");
  await shop.connect(node);
  page = await open(node);
});
after(stop);

test("a transfer of too many units is corrected, cancelled by mistake, and received", async () => {
  await node.run("stock", "transfer", "SIM-001", "50", "--to", "north", "--reference", "T-1");
  await shop.shows({ "SIM-001": 50 });
  await page.goto("receive?reference=T-1");
  await page.getByLabel("Units of SIM-001").fill("5");
  await button("Save changes").click();
  await sees(page, "45 units back at the origin");
  await shop.shows({ "SIM-001": 95 });
  await inspect(page, "document");
  await button("Cancel the rest").click();
  await sees(page, "Cancelled transfer T-1");
  await shop.shows({ "SIM-001": 100 });
  await button("Undo").click();
  await shop.shows({ "SIM-001": 95 });
  await page.goto("receive?reference=T-1");
  await button("All arrived").dblclick();
  await sees(page, "completed");
  assert.deepEqual([(await node.api("GET", "/v1/stock/SIM-001")).on_hand, await incoming()], [100, 0]);
});

test("a late order is listed, offered for its delivery note, and closed short", async () => {
  await node.api("PUT", "/v1/skus/SIM-001", { low_at: 120 });
  await node.run("stock", "document", "create", "PO-2", "SIM-001=48", "--due", "2020-01-31");
  await page.goto("attention");
  await sees(page, /The goods of .?PO-2.? are overdue/);
  await page.goto("reorder");
  await sees(page, "48 overdue");
  await page.goto("receive");
  await sees(page, /PO-2.*overdue/);
  await page.getByLabel("Purchase order or transfer").fill("NOTE-7");
  await page.getByLabel("List").fill("SIM-001 40");
  await button("Show the differences").click();
  await page.getByLabel("Yes, PO-2").click();
  await button("Apply").click();
  await shop.shows({ "SIM-001": 135 });
  await button("Close short").click();
  await sees(page, "8 units no longer expected");
  assert.deepEqual([await incoming(), await button("All arrived").count()], [0, 0]);
  await shop.shows({ "SIM-001": 135 });
});

test("a transfer ends when its rest is received back at the origin", async () => {
  await node.run("stock", "transfer", "SIM-001", "50", "--to", "north", "--reference", "T-2");
  await shop.shows({ "SIM-001": 85 });
  for (const [location, units] of [["north", 5], ["main", 45]]) {
    await page.goto("receive?reference=T-2");
    await page.locator("select[name=location]").selectOption(location);
    await page.getByLabel("List").fill(`SIM-001 ${units}`);
    await button("Show the differences").click();
    await button("Apply").click();
    await sees(page, "Applied:");
  }
  await shop.shows({ "SIM-001": 130 });
  await sees(page, /\b0 units on the way/);
  assert.deepEqual([await incoming(), await button("All arrived").count()], [0, 0]);
});

test("the stock totals are read again after a receipt, but not with each refresh", async () => {
  await page.goto("stock?search=teapot");
  await sees(page, "0 products · 0 on hand");
  let reads = 0;
  page.on("request", (request) => (reads += Number(request.url().includes("stock/totals"))));
  for (let n = 0; n < 2; n++) await page.waitForResponse(/stock\?search=teapot/);
  assert.equal(reads, 0);
  await node.run("stock", "receive", "TEAPOT", "3");
  await sees(page, "1 product · 3 on hand");
});
