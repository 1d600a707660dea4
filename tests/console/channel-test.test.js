// Without these pages, a merchant in the browser could neither try a connection nor enable a new eBay keyset.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, eventually, inspect, open, sees, stop } from "./world.js";

after(stop);

test("a shop is tested, and keeps its quantities", async () => {
  const [node, shop] = await Promise.all([Node.found(), Shop.start("woocommerce", "--items", "2", "--quantity", "20")]);
  const [page] = await Promise.all([open(node), shop.connect(node)]);
  await page.goto("channels/channel?channel=woocommerce");
  await page.getByRole("link", { name: "Test", exact: true }).click();
  await page.getByLabel("SKU").fill("SIM-002");
  await page.getByRole("button", { name: "Lower and restore" }).click();
  await sees(page, "Passed: SIM-002");
  await sees(page, "The shop accepted 19 in place of 20");
  await sees(page, "The shop has the listing.");
  await inspect(page, "channel-test");
  await shop.shows({ "SIM-001": 20, "SIM-002": 20 });
  await node.run("channel", "shadow", "woocommerce");
  await node.run("stock", "receive", "SIM-001", "5");
  await node.api("POST", "/v1/audits");

  await page.goto("channels/connect?kind=ebay");
  await page.getByLabel("Public address").fill("https://sync.example.com");
  await page.getByRole("button", { name: "Enable a new keyset" }).click();
  assert.equal(await page.getByLabel("Endpoint").inputValue(), "https://sync.example.com/webhooks/ebay");
  assert.match(await page.getByLabel("Verification token").inputValue(), /^[0-9a-f]{64}$/);
  await inspect(page, "challenge");

  // Alerts about single products would bury the steps of these two pages.
  const alert = /By the stock here it would offer 25/;
  await eventually(async () => assert.match(JSON.stringify(await node.api("GET", "/v1/channels/woocommerce")), alert));
  for (const [tab, part] of [["connect", "#progress"], ["live", "#go-live"]]) {
    await page.goto(`channels/${tab}?channel=woocommerce`);
    assert.doesNotMatch(await page.locator(part).innerText(), alert);
  }
});
