// Promise: a person's edits are listed under Changes with plain names, and are undone there while sales go on.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Node, Shop, eventually, inspect, open, sees, stop } from "./world.js";

let node, shop, page;
const press = (name) => page.getByRole("button", { name, exact: true }).click();

async function undo(name) {
  await page.goto("changes");
  await page.getByRole("link", { name }).click();
  await page.waitForLoadState();
  await press("Undo this change");
}

before(async () => {
  node = await Node.found(`ledger = { locations = ["main", "north"] }`);
  shop = await Shop.start("woocommerce", "--items", "2", "--quantity", "20");
  await shop.connect(node);
  page = await open(node);
});
after(stop);

test("quantities and a reorder point are undone together, after a sale", async () => {
  await page.goto("stock/edit?sku=SIM-001&sku=SIM-002");
  await page.getByLabel("On hand of SIM-001").fill("12");
  await page.getByLabel("On hand of SIM-002").fill("+5");
  await page.getByLabel("Reorder point of SIM-002").fill("9");
  await press("Save all");
  await sees(page, /Saved: 2 stock levels and 1 reorder point.*Undo/);
  await shop.shows({ "SIM-001": 12, "SIM-002": 25 });
  shop.type("sell SIM-001 2");
  await shop.shows({ "SIM-001": 10 });

  await page.goto("changes");
  await page.getByRole("link", { name: "Edited several products" }).click();
  await sees(page, "8 units added");
  await press("Undo this change");
  await shop.shows({ "SIM-001": 18, "SIM-002": 20 });
  assert.equal((await node.api("GET", "/v1/skus/SIM-002")).low_at ?? null, null);

  await page.goto("stock/sku?sku=SIM-001");
  await sees(page, "Undone: Edited several products");
  assert.doesNotMatch(await page.locator("#history").innerText(), /change \d|\bimport\b/i);
  await inspect(page, "sku-history");
});

test("a transfer is undone", async () => {
  await page.goto("stock/transfer?sku=SIM-002");
  await page.getByLabel("Units of SIM-002").fill("6");
  await press("Send the transfer");
  await shop.shows({ "SIM-002": 14 });
  await undo(/^Transferred/);
  await shop.shows({ "SIM-002": 20 });
  assert.equal((await node.api("GET", "/v1/stock/SIM-002")).incoming, 0);
});

test("a return is undone", async () => {
  shop.type("ship");
  await eventually(async () => assert.equal((await node.api("GET", "/v1/stock/SIM-001")).on_hand, 18));
  await page.goto("orders");
  await page.locator("tbody th a").click();
  await page.waitForLoadState();
  await page.getByLabel("Sellable").fill("2");
  await press("Take the return");
  await shop.shows({ "SIM-001": 20 });
  await undo(/return/i);
  await shop.shows({ "SIM-001": 18 });
});

test("settings are listed in plain words", async () => {
  await node.run("setting", "set", "token.scanner", "scopes=read");
  await node.run("channel", "pause", "woocommerce");
  await page.goto("changes");
  await sees(page, "Saved the API token scanner");
  await sees(page, "woocommerce goes live");
  await page.getByRole("link", { name: "Paused updates" }).click();
  await sees(page, /woocommerce: not updated.*The earlier setting is restored/);
  assert.doesNotMatch(await page.locator("#change").innerText(), /1 row/);
  await press("Undo this change");
  await sees(page, /undone: Paused updates/i);
});
