// Promise: a merchant maps further locations of a shop or an ERP, and switches pushes, without the command line.
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { after, test } from "node:test";
import { Node, Shop, TOKENS, chatWebhook, eventually, inspect, open, sees, stop } from "./world.js";

after(stop);

const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
const has = (node, field, expected) => eventually(async () => {
  const { locations } = await node.api("GET", "/v1/stock/SIM-001");
  assert.deepEqual(Object.fromEntries(Object.entries(locations).map(([name, level]) => [name, level[field]])), expected);
});

test("the locations and settings of a shop", async () => {
  const node = await Node.found(`ledger = { locations = ["main", "counter"] }`);
  const shop = await Shop.start("shopify", "--items", "1", "--quantity", "9", "--place", "70002", "--place", "70003");
  await shop.connect(node);
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "SIM-001", quantity: 5, location: "counter" }] });

  const page = await open(node);
  await page.goto("channels/connect?channel=shopify");
  await page.getByRole("link", { name: "Locations" }).click();
  await sees(page, /70003 Not mapped .* default main/);
  await inspect(page, "shop-places");
  // Another letter case must not create a second location.
  await page.getByLabel("Or a new location").fill(" Counter ");
  await press(page, "Save");
  await sees(page, "New orders there take stock from counter.");
  shop.type("sell SIM-001@70002 2");
  shop.type("sell SIM-001@70003 1");
  await has(node, "committed", { main: 1, counter: 2 });
  await shop.shows({ "SIM-001": 8 });

  await page.goto("attention");
  await sees(page, "has orders at a location that is closed or not mapped.");
  await page.getByRole("link", { name: "Map the location" }).click();
  await sees(page, "Location 70003 has orders");
  await press(page, "Save");
  await sees(page, "Choose one of your locations");
  await page.getByLabel("Your location").selectOption("main");
  await press(page, "Save");
  await sees(page, "New orders there take stock from main.");
  assert.doesNotMatch(JSON.stringify(await node.api("GET", "/v1/attention")), /place_unknown/);

  await page.goto("channels/connect?channel=shopify&renew=true");
  await page.getByText("More", { exact: true }).click();
  await inspect(page, "shop-settings");
  await page.getByLabel("Poll interval").fill("soon");
  await press(page, "Check and connect");
  await sees(page, "“Poll interval”");
  await page.getByLabel("Poll interval").clear();
  await press(page, "Check and connect");
  await sees(page, /passed its checks/);
  assert.doesNotMatch(await page.locator("body").innerText(), /stockraft channel|is not mapped/);
  assert.equal((await node.api("GET", "/v1/channels/shopify/connection")).settings["poll.every"], undefined);

  const guest = await open(node, TOKENS.guest);
  await guest.goto("channels/places?channel=shopify");
  await sees(guest, "Your role cannot map these locations.");
});

// A receipt or a count in the console would never reach Odoo.
async function worksInOdoo(node, page) {
  await page.goto("stock/sku?sku=SIM-001");
  const link = await page.getByRole("link", { name: "Change in odoo" }).evaluate((anchor) => anchor.href);
  assert.equal(await page.getByLabel("On hand of SIM-001").count(), 0);
  const response = await page.request.get(link, { maxRedirects: 0 });
  assert.match(response.headers().location, /\/web#model=product\.product&id=\d+&view_type=form$/);

  const movements = ["incoming", "adjustment"].map((kind) => ({ id: kind, kind, sku: "SIM-001", quantity: 3, reference: "P7" }));
  await node.api("POST", "/v1/movements", { movements });
  await page.goto("receive");
  await sees(page, /P7.*Receive in odoo/);
  assert.equal(await page.getByRole("button", { name: /All arrived|Show the differences/ }).count(), 0);
  await has(node, "on_hand", { main: 4 });
  for (const [decision, main] of [["Reject selected", 7], ["Accept selected", 4]]) {
    await page.goto("channels/differences?channel=odoo");
    await inspect(page, "erp-differences");
    await page.getByLabel("Select SIM-001").check();
    await press(page, decision);
    await has(node, "on_hand", { main });
  }
}

test("a second warehouse of Odoo goes on sale", async () => {
  const node = await Node.found();
  const odoo = await Shop.start("odoo", "--items", "1", "--quantity", "4", "--place", "30");
  const shop = await Shop.start("woocommerce", "--items", "1", "--quantity", "4");
  await Promise.all([odoo.connect(node), shop.connect(node)]);
  // This order is stored without units, until its warehouse is mapped.
  odoo.type("sell SIM-001@30 1");
  await eventually(async () => assert.equal((await node.api("GET", "/v1/orders?status=all")).items.length, 1));

  const page = await open(node);
  await worksInOdoo(node, page);
  await page.goto("channels/channel?channel=odoo");
  await page.getByRole("link", { name: "Locations" }).click();
  await page.getByLabel("Or a new location").fill("North hall");
  await press(page, "Save");
  await press(page, "Save and import");
  await has(node, "on_hand", { main: 4, "North hall": 4 });
  await has(node, "committed", { main: 0, "North hall": 1 });
  await sees(page, "Outlet 30 North hall");
  await inspect(page, "erp-places");

  await page.goto("channels/channel?channel=woocommerce");
  await page.getByLabel("and then from").selectOption("North hall");
  await press(page, "Save the locations");
  await shop.shows({ "SIM-001": 7 });

  const attention = async () => JSON.stringify(await node.api("GET", "/v1/attention"));
  assert.doesNotMatch(await attention(), /warehouse_unmapped/);
  await page.goto("channels/places?channel=odoo");
  await press(page, "Remove the mapping");
  await sees(page, "may also stay on sale at North hall");
  await press(page, "Save and import");
  await sees(page, "Outlet 30 Not mapped");
  await page.goto("attention");
  await sees(page, "odoo no longer updates the stock at North hall, and shops still offer");
  const { checks } = await node.api("PUT", "/v1/channels/odoo/connection", { settings: { "odoo.locations.30": "North hall" } });
  assert.equal(checks.find(({ what }) => what.startsWith("its warehouses change")).command, "stockraft channel resync odoo");
  assert.doesNotMatch(await attention(), /warehouse_unmapped/);

  await node.api("PUT", "/v1/channels/odoo/pushes", { pushes: true, overwrite: true });
  await node.api("PUT", "/v1/channels/odoo/connection", { settings: { "odoo.deliveries": "true" } });
  await page.goto("attention");
  await press(page, "Stop sending quantities");
  await eventually(async () => assert.equal((await node.api("GET", "/v1/channels/odoo")).pushes, false));
});

test("an adapter that is added to the config file is switched on", async () => {
  const node = await Node.found(`[[channel]]
    name = "webshop"
    kind = "generic"
    secrets = ["whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0"]`);
  const calls = async () => {
    const { fetches, pushes } = await node.api("GET", "/v1/channels/webshop");
    return [fetches, pushes];
  };
  await eventually(async () => assert.deepEqual(await calls(), [false, false]));
  await node.kill();
  appendFileSync(node.config, `\napi = { base_url = "${await chatWebhook([])}" }`);
  await node.restart();

  const page = await open(node);
  await page.goto("channels/channel?channel=webshop");
  await press(page, "Use the adapter");
  await sees(page, "Quantities are now sent to webshop.");
  assert.deepEqual(await calls(), [true, true]);
});
