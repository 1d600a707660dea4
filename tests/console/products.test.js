// Promise: a merchant finds, groups and selects products by their names, also on a phone.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Node, Shop, TOKENS, eventually, file, inspect, open, sees, stop } from "./world.js";

const NAMES = ["Apron - Large", "Apron - Small", "Blue mug", "Bowl (Sand)", "Bowl (White)", "Candle - Tall", "Dish", "Egg cup"];
let node, shop, page;
const button = (name) => page.getByRole("button", { name });
const texts = async (selector) => (await page.locator(selector).allInnerTexts()).map((text) => text.replace(/\s+/g, " ").trim());

before(async () => {
  [node, shop] = await Promise.all([Node.found(), Shop.start("shopify", "--items", "8", "--quantity", "10")]);
  await shop.connect(node);
  for (const [n, name] of NAMES.entries()) await node.api("PUT", `/v1/skus/SIM-00${n + 1}`, { name });
  await node.api("PUT", "/v1/location-kinds/acme", { kind: "supplier" });
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "SIM-008", quantity: 500, location: "acme" }] });
  page = await open(node, TOKENS.owner, { timezoneId: "America/Los_Angeles" });
});
after(stop);

test("variants are grouped, and totals follow the search without a supplier's units", async () => {
  await page.goto("stock");
  await sees(page, "8 products · 80 on hand · 80 available");
  assert.deepEqual(await texts("tr.group"), ["Apron 2 variants 20 20", "Bowl 2 variants 20 20"]);
  assert.deepEqual(await texts("#sku-SIM-008 .on-hand"), ["10 500 at suppliers"]);
  await inspect(page, "stock-variants");
  await page.getByRole("searchbox").fill("apron");
  await sees(page, "2 products · 20 on hand · 20 available");
});

test("six products fit a phone's first screen, in the same columns", async () => {
  await page.setViewportSize({ width: 390, height: 700 });
  await page.goto("stock");
  const { y, height } = await page.locator("#sku-SIM-006").boundingBox();
  assert.ok(y + height <= 700, `the sixth product ends at ${y + height}`);
  const edges = await page.locator("td.available").evaluateAll((cells) => cells.map((cell) => Math.round(cell.getBoundingClientRect().x)));
  assert.equal(new Set(edges).size, 1);
  await page.setViewportSize({ width: 1440, height: 900 });
});

test("a rule for a selection or a product leaves the others alone", async () => {
  await page.goto("stock");
  await page.getByLabel("Select the variants of Apron").check();
  await button("Set a rule").click();
  await page.waitForURL(/rules/);
  await page.getByLabel("Safety stock on shopify").fill("2");
  await button("Save the rule").click();
  await sees(page, "The rule is saved");
  await page.goto("stock/sku?sku=SIM-003");
  await page.getByRole("link", { name: "Set a rule" }).click();
  await page.waitForURL(/rules/);
  await page.getByLabel("At most on shopify").fill("3");
  await button("Save the rule").click();
  await shop.shows({ "SIM-001": 8, "SIM-002": 8, "SIM-003": 3, "SIM-004": 10 });
});

test("the picker enters a SKU by the mouse and by the keyboard", async () => {
  await page.goto("stock/sku?sku=SIM-007");
  await page.getByText("Make it a bundle").click();
  await page.getByLabel("SKU of a part").fill("mug blue");
  await page.getByRole("option", { name: "Blue mug" }).click();
  assert.equal(await page.getByLabel("SKU of a part").inputValue(), "SIM-003");
  await page.goto("count");
  await page.locator("#scan").fill("bowl");
  await page.getByRole("option", { name: "White" }).waitFor();
  for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
  assert.equal(await page.locator("#list").inputValue(), "SIM-005\n");
});

test("the picker closes when the phone is turned", async () => {
  await page.goto("orders");
  await page.getByRole("searchbox").fill("bowl");
  await page.locator("#picker").waitFor();
  await page.setViewportSize({ width: 390, height: 700 });
  await page.locator("#picker").waitFor({ state: "detached" });
  await page.setViewportSize({ width: 1440, height: 900 });
});

test("a product is not merged into itself, and a part needs its units", async () => {
  await page.goto("stock/sku?sku=SIM-007");
  await page.getByText("Merge", { exact: true }).click();
  await page.getByLabel("Merge into the SKU").fill("SIM-007");
  await button("Merge it").click();
  await sees(page, "This is the same product");
  await page.getByText("Make it a bundle").click();
  await page.getByLabel("SKU of a part").fill("SIM-003");
  await button("Save the bundle").click();
  await sees(page, "Enter how many units of SIM-003 the bundle has.");
});

test("a refusal uses the words of its form", async () => {
  await page.goto("rules");
  await page.getByLabel("At most on shopify").fill("-1");
  await sees(page, "At most on shopify must be 0 or more.");
  await page.goto("rules");
  await page.getByLabel("Safety stock on shopify").fill("150%");
  await sees(page, "Safety stock is a number, a part of up to 100%");
  await page.goto("channels");
  await page.getByLabel("Sell again on").fill("2020-01-01");
  await button("Stop selling in these shops").click();
  await sees(page, "“Sell again on” must be a future day");
  await page.goto("changes");
  await page.getByLabel("Upload a file").setInputFiles(file("letters.csv", "a,b\n1,2\n"));
  await sees(page, 'The file needs a column of SKUs and a column of quantities. Its columns are "a", "b".');
  await page.goto("settings");
  await page.getByLabel("Folder or bucket URL").fill(`${node.config}.backups`);
  await page.getByLabel("Every day at").fill("3am");
  await button("Save backups").click();
  await sees(page, '“Every day at”: "3am" is neither a time like 18:30');
});

// West of Greenwich, a day that is read as midnight UTC becomes the day before.
test("a day has the format of all times", async () => {
  await node.run("stock", "document", "create", "PO-1", "SIM-001=5", "--due", "2099-01-31");
  await page.goto("receive");
  await sees(page, "Jan 31, 2099");
});

test("a switch shows and hides the pictures of HTTPS sites", async () => {
  const picture = "https://pictures.invalid/mug.svg";
  await page.route(picture, (route) => route.fulfill({ contentType: "image/svg+xml", body: '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>' }));
  await node.api("PUT", "/v1/skus/SIM-003", { picture });
  for (const [checked, widths] of [[true, [9]], [false, []]]) {
    await page.goto("settings");
    await page.getByRole("switch", { checked: !checked }).click();
    await page.getByRole("switch", { checked }).waitFor();
    await page.goto("stock?search=SIM-003");
    await eventually(async () => assert.deepEqual(await page.locator("img.picture").evaluateAll((all) => all.map((image) => image.naturalWidth)), widths));
  }
  assert.deepEqual(page.faults, []);
});

test("an order names a SKU once, and a phone cuts off no column", async () => {
  await node.api("PUT", "/v1/skus/SIM-001", { name: "SIM-001", low_at: 5000 });
  shop.type("sell SIM-001 2");
  await page.setViewportSize({ width: 390, height: 700 });
  const overflowing = (boxes) => boxes.filter((box) => box.scrollWidth > box.clientWidth + 1).map((box) => box.innerText);
  for (const [path, text] of [["orders", "2 × SIM-001 shopify"], ["reorder", /(?<!SIM-001 )SIM-001 (?!SIM-001)/], ["stock/sku?sku=SIM-001", "Available Incoming"]]) {
    await page.goto(path);
    await sees(page, text);
    assert.deepEqual(await page.locator(".table, td:not(:has(.cell))").evaluateAll(overflowing), [], path);
  }
});

test("a long name keeps its variant, and a listing keeps the shop's name", async () => {
  await node.api("PUT", "/v1/skus/SIM-006", { name: `${"Beeswax candle ".repeat(8)}- Tall` });
  await page.goto("stock/edit?sku=SIM-006");
  await sees(page, /….* - Tall SIM-006/);
  assert.match((await node.api("GET", "/v1/explain/shopify/SIM-006")).listing_name, /SIM-006/);
});

test("hundreds of products share one rule, which follows a rename", async () => {
  const movements = Array.from({ length: 200 }, (_, n) => ({ id: `bowl-${n}`, kind: "receipt", sku: `BOWL-${n}`, quantity: 1 }));
  await node.api("POST", "/v1/movements", { movements });
  await page.goto("stock?search=bowl");
  await page.getByLabel("Select all").check();
  await page.getByRole("link", { name: "Set a rule for all pages" }).click();
  await page.waitForURL(/rules/);
  await page.getByLabel("At most on shopify").fill("4");
  await button("Save the rule").click();
  await sees(page, "Selection 2 (202 products)");
  await shop.shows({ "SIM-004": 4, "SIM-005": 4, "SIM-006": 10 });
  await node.run("sku", "rename", "SIM-004", "SAND");
  const [{ skus }] = (await node.api("GET", "/v1/policies")).policies;
  assert.deepEqual(skus.slice(-2), ["SAND", "SIM-005"]);
  assert.deepEqual((await node.api("GET", "/v1/explain/shopify/SAND")).policy.policy.skus, ["SAND"]);
  const tooMany = { sku: "All", mode: "shared", skus: Array.from({ length: 5001 }, (_, n) => `${n}`) };
  await assert.rejects(node.api("PUT", "/v1/policies", { policies: [tooMany] }), /may select 5000 products/);
});

test("an unlinked order line has the name of its listing", async () => {
  await (await Shop.start("woocommerce", "--untidy")).connect(node);
  await eventually(async () => {
    const { items } = await node.api("GET", "/v1/orders?channel=woocommerce");
    const { order } = items.find(({ note }) => /link its listing/.test(note));
    await page.goto(`orders/order?channel=woocommerce&order=${order}`);
    assert.match((await texts("#lines tbody th")).join(), /SIM-00\d Not linked to a SKU/);
  });
});

test("a finding of the audit leads to its listings, whose suggestions are taken once", async () => {
  await node.api("POST", "/v1/audits");
  await page.goto("audit");
  await page.getByRole("link", { name: "Link listings" }).first().click();
  await page.waitForURL(/channels\/link\?channel=woocommerce/);
  await button("Take all suggestions").click();
  await sees(page, /Linked: [1-9]/);
  await button("Take all suggestions").click();
  await sees(page, "No listing has a clear suggestion");
});
