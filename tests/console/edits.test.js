// Edits in a shop's admin. Without this page, an import there would need one decision for each product.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, eventually, inspect, mailServer, open, sees, stop } from "./world.js";

const mails = [];
const smtp = mailServer(mails);
after(() => stop().then(() => smtp.close()));

test("questions show their numbers, are answered by selection with an undo, and appear in the digest", async () => {
  const [node, shop] = await Promise.all([Node.found(), Shop.start("woocommerce", "--items", "3", "--quantity", "20")]);
  const [page] = await Promise.all([open(node), shop.connect(node)]);
  const typed = { "SIM-001": 15, "SIM-002": 12, "SIM-003": 19 };
  for (const [sku, units] of Object.entries(typed)) shop.type(`set ${sku} ${units}`);
  await shop.shows(typed);
  await node.api("POST", "/v1/channels/woocommerce/reconcile");
  await eventually(async () => assert.equal((await node.api("GET", "/v1/drifts")).items.length, 3));
  await page.goto("attention");
  await sees(page, "3 open questions");
  assert.doesNotMatch(await page.locator("#kind-difference").innerText(), /edit|SIM-003/);
  await page.goto("overview");
  await sees(page, "woocommerce showed 19 of SIM-003");
  await inspect(page, "home-questions");

  await page.getByRole("link", { name: "See all, and answer" }).click();
  await sees(page, "The shop is right: 12 on sale");
  await inspect(page, "questions");
  await page.getByRole("link", { name: "All units off sale" }).click();
  await page.getByRole("heading", { level: 1, name: "Off sale" }).waitFor();
  await inspect(page, "off-sale");
  await page.getByLabel("Select all").check();
  await page.getByRole("button", { name: "My stock is right", exact: true }).click();
  await sees(page, "No units are off sale");
  await shop.shows({ "SIM-001": 20, "SIM-002": 20, "SIM-003": 20 });
  await page.getByRole("button", { name: "Undo" }).click();
  await shop.shows(typed);

  await page.goto("channels/edits?channel=woocommerce");
  assert.equal(await page.getByLabel("Who decides").inputValue(), "ask");
  await inspect(page, "edits");
  await page.getByLabel("Select SIM-002").check();
  await page.getByRole("button", { name: "The shop is right", exact: true }).click();
  await sees(page, "2 edits to decide");
  const [kept] = (await node.api("GET", "/v1/changes")).items;

  await page.goto("stock/sku?sku=SIM-001");
  await inspect(page, "product-question");
  const onHand = async () => (await node.api("GET", "/v1/stock/SIM-001")).on_hand;
  await page.getByRole("button", { name: "The shop is right: 15 on sale" }).click();
  await eventually(async () => assert.equal(await onHand(), 15));
  await page.getByRole("button", { name: "Undo" }).click();
  await sees(page, "My stock is right: 20 on sale");
  assert.equal(await onHand(), 20);

  await page.goto("channels/edits?channel=woocommerce");
  await page.getByLabel("Who decides").selectOption("accept");
  await page.getByRole("button", { name: "Save" }).click();
  await sees(page, "This applies to the next edits");
  assert.equal((await node.api("GET", "/v1/channels/woocommerce")).edits, "accept");

  await new Promise((resolve) => smtp.listen(0, "127.0.0.1", resolve));
  const mail = { server: `127.0.0.1:${smtp.address().port}`, from: "stock@shop.example", to: "ann@shop.example" };
  await node.api("PUT", "/v1/settings/mail", { values: { ...mail, digest: "0 0 29 2 *", console_url: "https://stock.example" } });
  const lines = (pattern) => mails.join().replaceAll("=3D", "=").match(pattern);
  const undo = `To undo, open https://stock.example/console/changes/change?id=${kept.id}`;
  await eventually(() => assert.deepEqual(lines(/To undo.*/g), [undo]));
  assert.deepEqual(lines(/SIM-\d+: woocommerce showed \d+/g), ["SIM-003: woocommerce showed 19"]);
});
