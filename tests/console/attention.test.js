// The page "Needs attention". Without it, a merchant would read "The shops match your stock" above an oversold SKU.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { MARKET, deliver, order } from "./sender.js";
import { Node, Shop, TOKENS, eventually, inspect, open, stop } from "./world.js";

const NAME = "<b>כוס</b> 12";
const LONG_AGO = new Date(Date.now() - 20 * 24 * 3600 * 1000);
let node, shop, page;

const section = (title) => page.locator("section").filter({ has: page.getByRole("heading", { name: title }) });
const stock = (sku) => node.api("GET", `/v1/stock/${sku}`);
const receive = (sku, quantity, location) =>
  node.api("POST", "/v1/movements", { movements: [{ id: `${sku}-${quantity}`, kind: "receipt", sku, quantity, location }] });
const kinds = async () => (await node.api("GET", "/v1/attention")).groups.map(({ kind }) => kind);
/** Waits for these kinds. An edit in the shop becomes a difference only after some seconds, so it is left out. */
const listed = (...expected) => eventually(async () => {
  assert.deepEqual((await kinds()).filter((kind) => kind !== "difference"), expected);
});

/** Presses a button. The page that brings the answer must lack the section already. */
async function cure(title, button, answer) {
  await section(title).getByRole("button", { name: button }).click();
  await page.getByRole("status").getByText(answer).waitFor();
  assert.equal(await section(title).count(), 0);
}

before(async () => {
  [node, shop] = await Promise.all([Node.found(MARKET), Shop.start("woocommerce", "--items", "2", "--quantity", "20")]);
  [page] = await Promise.all([open(node), shop.connect(node)]);
});
after(stop);

test("each thing that waits is listed with its cause, the most urgent first", async () => {
  await listed();
  await page.goto("attention");
  await page.getByRole("link", { name: "See the audit" }).click();
  await page.getByRole("button", { name: "Audit now" }).click();
  await page.getByText("2 of 2 listings verified in the last hour.").waitFor();
  await inspect(page, "audit");
  await page.goto("attention");
  await page.getByRole("heading", { name: "The shops match your stock" }).waitFor();

  shop.type("set SIM-002 25");
  await shop.shows({ "SIM-002": 25 });
  await node.api("POST", "/v1/channels/woocommerce/reconcile");
  await Promise.all([receive("MUG", 1), receive("POT", 5), receive("CUP", 12, "Mian")]);
  await node.api("PUT", "/v1/skus/MUG", { name: NAME });
  await order(node, "1001", { MUG: 3 });
  await order(node, "0900", { POT: 2 }, LONG_AGO);
  await deliver(node, "order.craeted", {});
  await node.api("PUT", "/v1/feeds/warehouse", { never_hold: false });
  await node.api("POST", "/v1/feeds/warehouse/files", "sku,location,on_hand\nPOT,depot,400\n");
  await listed("oversold", "not_booked", "feed_held", "open_order", "unsold_location");

  await page.reload();
  assert.equal(await page.getByText("The shops match your stock").count(), 0);
  assert.match(await section("Oversold").innerText(), /<b>כוס<\/b> 12.* \(MUG\) is short by 2 units, for order 1001 of market/);
  assert.match(await section("Stock that no shop sells").innerText(), /Mian, which has 12 units of CUP/);
  await page.getByRole("link", { name: /Home\s*: [56]$/ }).waitFor();
  await inspect(page, "attention");
  assert.match(await node.run("attention"), /Oversold \(1\).*\n.*for order 1001 of market/);
});

test("a person who may only read gets no button", async () => {
  const guest = await open(node, TOKENS.guest);
  await guest.goto("attention");
  await guest.getByRole("link", { name: "Open the order" }).first().waitFor();
  assert.equal(await guest.locator("#content button").count(), 0);
  await guest.close();
});

test("an item is snoozed or dismissed, stays in reach, and comes back", async () => {
  await cure("Orders that stay open", "Snooze 7 days", "Snoozed for 7 days");
  await page.getByRole("button", { name: "Undo" }).click();
  await section("Orders that stay open").getByText(/Order 0900 of market .*: POT/).waitFor();
  await cure("Stock that no shop sells", "Dismiss", "Dismissed until it changes");
  await page.getByRole("link", { name: "1 item snoozed or dismissed" }).click();
  await section("Snoozed or dismissed").getByText("12 units of CUP").waitFor();
  await inspect(page, "attention-hidden");
  await cure("Snoozed or dismissed", "Show again", "listed again");
  await page.goto("attention");
});

test("the buttons cure in place, and a covered oversell stays in sight", async () => {
  await section("Orders that stay open").getByRole("button", { name: "It was shipped" }).click();
  await page.getByText("This cannot be undone").waitFor();
  assert.equal((await stock("POT")).on_hand, 5);
  await page.getByRole("button", { name: "Close it for good" }).click();
  await page.getByRole("status").getByText("closed as shipped").waitFor();
  assert.equal(await section("Orders that stay open").count(), 0);
  assert.equal((await node.api("GET", "/v1/changes")).items[0].no_undo, "order_closed");
  assert.equal((await stock("POT")).on_hand, 3);
  await cure("Stock that no shop sells", "Keep this location", "one of your locations");
  await cure("Files that are held", "Apply the file", "is applied: 1 row");
  assert.equal((await stock("POT")).on_hand, 403);
  await cure("Stock that no shop sells", "Keep this location", "depot is now one of your locations");
  await section("Could not be recorded").getByRole("button", { name: "Try again" }).click();
  await page.getByText("These messages still cannot be read").waitFor();
  const [letter] = (await node.api("GET", "/v1/topics/deliveries/dead")).items;
  await node.api("DELETE", `/v1/topics/deliveries/dead/${letter.id}`);

  await receive("MUG", 2);
  await node.api("POST", "/v1/channels/woocommerce/pause");
  await page.reload();
  await cure("Shops that are not updated", "Update again", "Updated again: woocommerce");
  await eventually(async () => assert.deepEqual(await kinds(), ["difference"]));
  await page.reload();
  await cure("Differences to decide", "The shop is right: 25 on sale", "number is counted");
  assert.equal((await stock("SIM-002")).on_hand, 25);
  await page.getByRole("heading", { name: "The shops match your stock" }).waitFor();
  assert.match(await section("covered by now").innerText(), /was short by 2 units, for order 1001 of market/);
  await page.getByRole("link", { name: "Home", exact: true }).waitFor();
});
