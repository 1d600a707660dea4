// Promise: two people count one product on two shelves while the shop sells, and the shop ends with the sum.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Node, Shop, TOKENS, file, inspect, open, sees, stop } from "./world.js";

let node, shop, owner, clerk;

const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
const follow = (page, name) => page.getByRole("link", { name }).click().then(() => page.waitForLoadState());

async function count(page, line, button = "Save counts") {
  await page.locator("#scan").fill(line);
  await press(page, button);
}

before(async () => {
  node = await Node.found(`ledger = { locations = ["main", "north"] }`);
  shop = await Shop.start("woocommerce", "--items", "3", "--quantity", "110");
  await shop.connect(node);
  await node.api("POST", "/v1/imports/skus", "sku,cost\nSIM-001,2.50\n");
  owner = await open(node);
  clerk = await open(node, TOKENS.clerk, { viewport: { width: 390, height: 800 } });
});
after(stop);

test("a team counts a location, and applies it once", async () => {
  await owner.goto("count");
  await follow(owner, "Stocktakes");
  await press(owner, "Start a stocktake");
  await count(owner, "SIM-001 60");
  await sees(owner, "1 of 3 products counted");
  assert.deepEqual([...new Set((await owner.locator("#stocktake tbody").innerText()).match(/SIM-\d+/g))], ["SIM-002", "SIM-003"]);

  await clerk.goto("count");
  await follow(clerk, "Join the stocktake at main");
  await sees(clerk, "1 of 3 products counted");
  await count(clerk, "SIM-001 40");
  await sees(clerk, /60 already counted by owner.*Add or replace\?/);
  await inspect(clerk, "stocktake-question");
  await clerk.getByRole("radio", { name: /^Add/ }).check();
  await press(clerk, "Save counts");
  await sees(clerk, "Saved: 100 of SIM-001");
  shop.type("sell SIM-001 2");
  await shop.shows({ "SIM-001": 108 });

  await follow(owner, "Review the differences");
  await sees(owner, "Units missing 10 Extra units 0 Value −25.00");
  await count(clerk, "SIM-002 0");
  await sees(clerk, "Saved: 0 of SIM-002");
  await press(owner, "Apply");
  await sees(owner, "The counts have changed since your review");
  await owner.reload();
  await sees(owner, "The stock of 1 uncounted product stays as it is");
  await inspect(owner, "stocktake-review");
  await press(owner, "Apply");
  await sees(owner, "The value of its differences was −25.00");
  await shop.shows({ "SIM-001": 98, "SIM-002": 0, "SIM-003": 110 });
  await count(clerk, "SIM-003 1");
  await sees(clerk, "This stocktake is applied already");
});

test("a stocktake of a selection is cancelled", async () => {
  await owner.goto("stock");
  await owner.getByLabel("Select SIM-003").check();
  await press(owner, "Count selected");
  await sees(owner, "Count 1 selected product");
  await owner.waitForLoadState();
  await press(owner, "Start a stocktake");
  await count(owner, "SIM-003 7");
  await sees(owner, "1 of 1 product counted");
  await owner.getByText("Cancel this stocktake").click();
  await press(owner, "Discard all counts");
  await sees(owner, "This stocktake was cancelled");
  await shop.shows({ "SIM-003": 110 });
});

test("a quick count names the count that it replaces, and keeps its location", async () => {
  await clerk.goto("count");
  await count(clerk, "SIM-001 40", "Show the differences");
  await sees(clerk, "was counted by owner");
  await clerk.locator("select[name=location]").selectOption("north");
  await press(clerk, "Show the differences");
  await press(clerk, "Apply");
  await sees(clerk, "Applied:");
  await clerk.goto("count");
  assert.equal(await clerk.locator("select[name=location]").inputValue(), "north");
  await shop.shows({ "SIM-001": 98 });
});

test("two rows of one product in a file are added up", async () => {
  await owner.goto("count");
  await owner.getByLabel("Or a file CSV").setInputFiles(file("shelves.csv", "SKU,On hand\nSIM-003,60\nSIM-003,40\n"));
  await press(owner, "Apply");
  await shop.shows({ "SIM-003": 100 });
});
