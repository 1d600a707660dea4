// Promise: a merchant keeps products in one sheet, sees each field that it changes, and can discontinue products.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Node, Shop, file, inspect, open, sees, stop } from "./world.js";

after(stop);

// Without it, a cost file could be refused or rename variants, and an export could ignore the search.
test("a sheet sets quantities and costs, and discontinued products stay on sale", async () => {
  const [node, shop] = await Promise.all([Node.found(), Shop.start("shopify", "--items", "2", "--quantity", "20")]);
  const [page] = await Promise.all([open(node), shop.connect(node)]);
  const press = (name) => page.getByRole("button", { name, exact: true }).click();
  await node.api("POST", "/v1/imports/products", "sku,name,reorder point\nSIM-001,Small tee,50\nSIM-002,Large tee,50\n");

  await page.goto("overview");
  await page.getByRole("link", { name: "upload a file" }).click();
  await page.waitForLoadState();
  await page.getByLabel("Upload a file").setInputFiles(file("costs.csv", "SKU,Cost\nSIM-001,3\n"));
  await sees(page, "Cost – 3.00");

  await page.goto("changes");
  await page.getByLabel("Upload a file").setInputFiles(file("tees.csv", "SKU,Title,On hand,Cost\nSIM-001,Tee,18,4.20\nSIM-002,Tee,,5\n"));
  await sees(page, /Cost – 4\.20 .*Cost – 5\.00/);
  await inspect(page, "product-sheet");
  await press("Apply");
  await sees(page, "Applied:");
  await shop.shows({ "SIM-001": 18, "SIM-002": 20 });

  await page.goto("stock/sku?sku=SIM-001");
  await sees(page, /Small tee.*Unit cost 4\.20/);
  await page.getByText("Name, barcode, reorder point, cost").click();
  await page.getByLabel("Unit cost").fill("4,50");
  await page.getByLabel("Unit cost").press("Enter");
  await sees(page, "Unit cost 4.50");

  await page.goto("stock");
  await page.getByRole("searchbox").fill("large");
  const [download] = await Promise.all([page.waitForEvent("download"), page.locator("a[href$='export?search=large']").click()]);
  await page.goto("changes");
  await page.getByLabel("Upload a file").setInputFiles(file("stock.xlsx", readFileSync(await download.path())));
  const rows = await page.getByRole("region", { name: "The first rows" }).innerText();
  assert.ok(rows.includes("Large tee") && !rows.includes("Small tee"), rows);
  for (const column of [/barcode/i, /cost/i, /reorder.point/i]) assert.match(rows, column);

  await page.goto("stock/edit?sku=SIM-001&sku=SIM-002");
  await press("Discontinue all");
  await sees(page, "2 products discontinued");
  await page.goto("reorder");
  await sees(page, "Nothing is running out");
  await shop.shows({ "SIM-001": 18, "SIM-002": 20 });
  await page.goto("stock/sku?sku=SIM-001");
  await press("Resume reordering");
  await sees(page, "1 product no longer discontinued");
  assert.deepEqual((await node.api("GET", "/v1/reorder")).items.map((line) => line.sku), ["SIM-001"]);

  // A count that is entered later belongs to its own day, and a new cost leaves that day alone.
  const day = new Date(Date.now() - 3 * 86_400_000).toISOString().slice(0, 10);
  await node.api("POST", "/v1/imports/products", `sku,on_hand,cost,counted_at\nMUG,100,4,${day}T06:00:00Z\n`);
  const isWorth = async (value) => {
    await page.goto("overview");
    await sees(page, "Value at cost");
    await page.getByLabel("At the end of").fill(day);
    await sees(page, `Value at cost ${value}`);
  };
  await isWorth("400.00");
  await page.goto("changes");
  await page.getByLabel("Counted at").fill(`${day}T18:00`);
  await page.getByLabel("Upload a file").setInputFiles(file("year-end.csv", "SKU,On hand\nMUG,60\n"));
  await page.getByRole("button", { name: /^Apply/ }).click();
  await sees(page, "Applied:");
  await isWorth("240.00");
  await page.goto("stock/sku?sku=MUG");
  await page.getByText("Name, barcode, reorder point, cost").click();
  await page.getByLabel("Unit cost").fill("9");
  await page.getByLabel("Unit cost").press("Enter");
  await sees(page, "Unit cost 9.00");
  await isWorth("240.00");
});
