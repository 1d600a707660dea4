// Promise: a merchant sees what runs out next in one click, and its export is a purchase order.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Node, TOKENS, eventually, inspect, open, stop } from "./world.js";

after(stop);

// Without it, the page could offer a file that runs a formula in a spreadsheet, or that no receipt reads.
test("the goods that run out are listed, exported and ordered", async () => {
  const node = await Node.found();
  const page = await open(node, TOKENS.guest);
  await page.getByRole("link", { name: "Purchasing" }).click();
  await page.locator("#frame").getByRole("link", { name: "Reorder" }).click();
  await page.getByRole("heading", { name: "Nothing is running out" }).waitFor();

  const goods = [["MUG", "=1+1 <b>Mug</b>", 3, 1200], ["CUP", "كوب ١٢", 0, 4], ["POT", "Pot", 9, 2]];
  for (const [sku, name, quantity, low_at] of goods) {
    await node.api("PUT", `/v1/skus/${sku}`, { name, low_at });
    if (quantity) await node.api("POST", "/v1/movements", { movements: [{ id: sku, kind: "receipt", sku, quantity }] });
  }
  await node.api("POST", "/v1/imports/receipt?reference=PO-1", "sku,expected\nMUG,20\n");
  const cells = (sku) => page.locator(`#sku-${sku} td`).allInnerTexts();
  await eventually(async () => assert.deepEqual(await cells("MUG"), ["Low", "3", "20", "0", "1,178"]));
  assert.deepEqual(await cells("CUP"), ["Out now", "0", "0", "0", "5"]);
  assert.deepEqual(await page.locator("tbody th strong").allInnerTexts(), ["كوب ١٢", "=1+1 <b>Mug</b>"]);
  await inspect(page, "reorder");

  await page.getByLabel("Order enough for").fill("60");
  await page.locator("a[href$='export?days=60']").waitFor();
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name: "Export" }).click()]);
  const order = readFileSync(await download.path(), "utf8");
  assert.match(order, /^MUG,'=1\+1 <b>Mug<\/b>,1178,3,20,0,\r$/m);
  await node.api("POST", "/v1/imports/receipt?reference=PO-2", order);
  await page.getByRole("heading", { name: "Nothing is running out" }).waitFor();
  const { on_hand, incoming } = await node.api("GET", "/v1/stock/MUG");
  assert.deepEqual([on_hand, incoming], [3, 1198]);
});
