// Promise: a person's edits are listed under Changes with plain names, and are undone there while sales go on.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, inspect, open, sees, stop } from "./world.js";

after(stop);

test("quantities and a reorder point are undone together, after a sale", async () => {
  const node = await Node.found();
  const shop = await Shop.start("woocommerce", "--items", "2", "--quantity", "20");
  await shop.connect(node);
  const page = await open(node);
  const press = (name) => page.getByRole("button", { name, exact: true }).click();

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
