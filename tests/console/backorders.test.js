// A listing that keeps selling at 0. Without these pages, only the command line could say whether that is intended.
import { after, test } from "node:test";
import { MARKET, deliver, order } from "./sender.js";
import { Node, inspect, open, sees, stop } from "./world.js";

after(stop);

test("the question is answered for a shop, and changed for a listing", async () => {
  const node = await Node.found(MARKET);
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "LAMP", quantity: 2 }] });
  await deliver(node, "product.changed", { listing: "7", sku: "LAMP", name: "<b>Lamp</b>", sells_at_zero: true });
  await order(node, "1001", { LAMP: 3 });
  const page = await open(node);
  await page.goto("attention");
  await page.getByRole("button", { name: "Not intended" }).click();
  await sees(page, "is short by 1 unit");
  await page.getByRole("link", { name: "See the listings" }).click();
  await sees(page, "The whole shop: Not intended");
  await inspect(page, "backorders");
  await page.getByRole("row", { name: "<b>Lamp</b>" }).getByRole("button", { name: "Intended", exact: true }).click();
  await page.getByRole("cell", { name: "Intended", exact: true }).waitFor();
  await page.goto("stock/sku?sku=LAMP");
  await sees(page, "1 unit backordered");

  await deliver(node, "product.changed", { listing: "9001", name: "Vase" });
  await deliver(node, "product.changed", { listing: "9002" });
  await page.goto("channels/link?channel=market");
  await sees(page, /Unnamed listing no\. 9002 in the shop.*Vase It has no SKU/);
  await page.goto("attention");
  await sees(page, "unnamed listing no. 9002");
});
