// Promise: a merchant sells from two warehouses and ahead of stock, and sees which orders wait.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, eventually, inspect, open, sees, stop } from "./world.js";

after(stop);

test("a shop gets a second warehouse and pre-orders", async () => {
  const node = await Node.found(`ledger = { locations = ["main", "north"] }`);
  const shop = await Shop.start("woocommerce", "--items", "1", "--quantity", "2");
  await shop.connect(node);
  const book = (kind, quantity, location) =>
    node.api("POST", "/v1/movements", { movements: [{ id: kind + quantity, kind, sku: "SIM-001", quantity, location, reference: "PO-1" }] });
  await book("receipt", 7, "north");

  const page = await open(node);
  await page.goto("channels/channel?channel=woocommerce");
  await page.getByLabel("and then from").selectOption("main");
  await page.getByRole("button", { name: "Save the locations" }).click();
  await sees(page, "is named twice");
  await page.getByLabel("and then from").selectOption("north");
  await page.getByRole("button", { name: "Save the locations" }).click();
  await shop.shows({ "SIM-001": 9 });
  await inspect(page, "shop-locations");

  await book("incoming", 10, "main");
  await page.goto("rules");
  await page.getByLabel("Pre-orders").fill("incoming");
  await page.getByRole("button", { name: "Show the effect" }).click();
  await page.getByRole("button", { name: /^Save/ }).click();
  await shop.shows({ "SIM-001": 19 });
  shop.type("sell SIM-001 12");
  await page.goto("stock/sku?sku=SIM-001");
  await sees(page, "Pre-orders wait for 3 units");
  await sees(page, "at main + north, 10 more as pre-orders");
  await inspect(page, "sku-preorders");

  await page.getByRole("link", { name: "See the orders" }).click();
  await page.getByRole("row", { name: /Waits for goods/ }).getByRole("link").click();
  await sees(page, "5 from main, 7 from north");
  await inspect(page, "preorder");

  await book("incoming", -9, "main");
  await sees(page, /no goods are expected for 2 units/i);
  await eventually(async () => assert.match(await node.run("attention").catch((error) => error.stdout), /short by 2 units at main, for order/));
  await shop.shows({ "SIM-001": 0 });
  await page.goto("reorder");
  await sees(page, "1 pre-ordered");
  await page.goto("system/health");
  await sees(page, /is not healthy.*short by 2 units/);
  await inspect(page, "health");
});
