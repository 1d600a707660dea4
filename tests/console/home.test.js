// A green status would hide a problem, and a merchant on holiday would not know that a listing still sells.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, eventually, inspect, open, sees, stop } from "./world.js";

after(stop);

test("Home, a shop's status and the banner follow an unlinked listing", async () => {
  const [node, shop] = await Promise.all([Node.found(), Shop.start("woocommerce", "--items", "3", "--quantity", "20")]);
  shop.type("delete SIM-003");
  await shop.connect(node);
  const page = await open(node);
  const follow = (name) => page.getByRole("link", { name, exact: true }).click();
  await node.api("POST", "/v1/audits");
  await page.goto("/");
  await sees(page, /Your shops match your stock.*2 of 2.*woocommerce up to date/);

  await node.api("PUT", "/v1/channels/woocommerce/catalogue", { linking: "manual" });
  shop.type("remake SIM-003 5");
  await shop.shows({ "SIM-003": 5 });
  await node.api("POST", "/v1/channels/woocommerce/catalogue/read");
  await sees(page, /1 listing may not match your stock.*To do.*SIM-003/);
  await follow("Shops");
  await eventually(async () => assert.deepEqual(await page.locator("#shop-woocommerce .pill").allInnerTexts(), ["1 problem"]));
  await follow("woocommerce");
  await page.getByRole("button", { name: "Stop selling" }).click();
  await shop.shows({ "SIM-001": 0, "SIM-003": 5 });
  await follow("Listings");
  await page.getByRole("navigation", { name: "This shop" }).locator("[aria-current]", { hasText: "Listings" }).waitFor();

  await follow("Stock");
  await sees(page, /Closed: woocommerce\..*Still on sale in woocommerce: .*SIM-003\)? \(not linked.*Add a product/);
  await inspect(page, "closed-shop");
  await follow("Manage");
  await page.locator("#closed-shops").waitFor();
  await sees(page, /closed, \d problem/);
  await page.getByRole("button", { name: "Sell again" }).click();
  await page.locator("#closed-shops").waitFor({ state: "detached" });
});
