// Promise: a merchant says whose stock a location has, and the lists follow.
import { after, test } from "node:test";
import { Node, inspect, open, sees, stop } from "./world.js";

after(stop);

test("damaged goods are not for sale", async () => {
  const node = await Node.found("");
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "MUG", quantity: 3, location: "damaged" }] });
  const page = await open(node);
  await page.goto("stock/locations");
  const row = page.getByRole("row", { name: /damaged/ });
  await row.getByLabel("Kind of damaged").selectOption("not_for_sale");
  await row.getByRole("button", { name: "Save" }).click();
  await sees(page, "is saved");
  await inspect(page, "locations");
  await page.goto("stock?filter=out");
  await page.getByRole("link", { name: /MUG/ }).click();
  await sees(page, "Not for sale");
  await inspect(page, "sku-not-for-sale");
});
