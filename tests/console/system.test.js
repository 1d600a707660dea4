// The pages `orders` and `system`, and the API reference. The test itself sends the webhooks of the shop "north".
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { Node, Shop, TOKENS, eventually, file, inspect, open, stop } from "./world.js";

const SECRET = "north-0123456789abcdef";
const NAME = "<b>Mug</b> كوب أزرق";
let node, woo, page;

async function webhook(body) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const signature = createHmac("sha256", SECRET).update(text).digest("base64");
  const headers = { "x-shopify-topic": "orders/updated", "x-shopify-webhook-id": randomUUID(), "x-shopify-hmac-sha256": signature };
  await eventually(async () => assert.ok((await fetch(`${node.webhooks}/webhooks/north`, { method: "POST", headers, body: text })).ok));
}

/** Places the order #NUMBER, whose id is another number. */
function place(number, sku, quantity, secondsAgo = 0) {
  const time = new Date(Date.now() - secondsAgo * 1000).toISOString();
  const line = { id: 1, variant_id: sku.length, sku, quantity };
  return webhook({ id: 7_000_000 + number, name: `#${number}`, created_at: time, updated_at: time, line_items: [line] });
}

const sees = (text) => page.locator("#main").getByText(text).first().waitFor();
const click = (role, name) => page.getByRole(role, { name, exact: true }).click();
const lists = (selector, expected) => eventually(async () => assert.deepEqual(await page.locator(selector).allTextContents(), expected));

before(async () => {
  // A backup cannot be written below a file.
  const more = `
    backup = { schedule = "0 0 1 1 *", to = "${file("no-folder", "")}/backups" }
    channel = [{ name = "north", kind = "shopify", secrets = ["${SECRET}"] }]`;
  [node, woo] = await Promise.all([Node.start(1, more), Shop.start("woocommerce", "--items", "2", "--quantity", "20")]);
  page = await open(node);
});
after(stop);

// An engineer opens this page when something is wrong, so it must not need a cluster, nor hide a backup that fails.
test("the system page says why a node is not ready, and why backups fail", async () => {
  await page.goto("system");
  await sees("This node is in no cluster");
  await node.api("POST", "/cluster/init");
  await woo.connect(node);
  // A new schedule reads the time of the last backup again, and finds the next one overdue.
  file(`data-${node.admin}/backup.done`, String(Date.parse("2020-03-04T12:00:00Z")));
  writeFileSync(node.config, readFileSync(node.config, "utf8").replace("0 0 1 1 *", "0 3 * * *"));
  node.process.kill("SIGHUP");
  await page.reload();
  await sees(/1 failure since this node started.*no-folder/);
  await sees("Mar 4, 2020");
  assert.match(await node.run("cluster", "backup-status"), /2020-03-04.*no-folder/);
  const [download] = await Promise.all([page.waitForEvent("download"), click("link", "Download a backup")]);
  assert.match(download.suggestedFilename(), /Z\.stockraft$/);
  assert.equal(await download.failure(), null);
  await click("button", "Invite a node");
  await page.getByText(/stockraft join \S+ --region/).waitFor();
  await click("link", "Keys and members");
  await sees("Open invitations");
  await inspect(page, "members");
  await click("button", "Withdraw");
  await sees("No invitation is open");
  await page.getByLabel("Admin address of node 1").fill(node.admin.replace("127.0.0.1", "localhost"));
  await click("button", "Save");
  await page.getByText("The addresses are saved").waitFor();
  await click("button", "Rotate keys");
  await sees("Last rotation");
});

// A customer names the number on the receipt, which is not the id, and a page that left orders out would hide a sale.
test("orders are listed newest first, and found by number or SKU", async () => {
  await page.goto("orders");
  await sees("No orders yet");
  await node.api("PUT", "/v1/skus/SIM-001", { name: NAME });
  const old = Array.from({ length: 52 }, (_, n) => 900 + n);
  await Promise.all(old.map((number) => place(number, "CAP", 1, 90_000 - 60 * number)));
  await place(1042, "SIM-001", 2, 3);
  await woo.shows({ "SIM-001": 18 });
  await page.reload();
  const first = await page.locator("tbody th").allTextContents();
  await click("link", "Older orders");
  await page.getByRole("link", { name: "Newest orders" }).waitFor();
  const all = [...first, ...(await page.locator("tbody th").allTextContents())];
  assert.deepEqual([first.length, all[0], all.at(-1), new Set(all).size, all.length], [50, "#1042", "#900", 53, 53]);
  await page.goto("orders");
  for (const [text, found] of [["#917", ["#917"]], ["sim-001", ["#1042"]], ["91", []], ["1042", ["#1042"]]]) {
    await page.getByLabel("Order number or SKU").fill(text);
    await lists("tbody th", found);
  }
  await sees(NAME);
  await inspect(page, "orders");
  await page.getByLabel("Shop").selectOption("woocommerce");
  await sees("No order matches");
  const oldest = JSON.parse(await node.run("order", "list", "--sort", "oldest", "--limit", "1", "--output", "json"));
  assert.equal(oldest.items[0].number, "900");
});

// A page that called a shop told while it still offers the unit would hide the cause of a double sale.
test("the way of an order says which shop was told, and which waits", async () => {
  const [sale] = (await node.api("GET", "/v1/stock/SIM-001/movements")).items;
  assert.deepEqual([sale.order, sale.order_number], ["7001042", "1042"]);
  await page.goto(`orders/order?channel=north&order=${encodeURIComponent(sale.reference)}`);
  const booked = ["Placed in north", "Received by stockraft", "Sale recorded"];
  await lists(".steps h3", [...booked, "woocommerce showed the new quantity"]);

  await node.api("POST", "/v1/channels/woocommerce/pause", { why: `<i>holiday</i> عطلة` });
  await place(1043, "SIM-001", 3);
  await eventually(() => node.api("GET", "/v1/orders/north/7001043"));
  await page.goto("orders/order?channel=north&order=1043");
  await lists(".steps h3", [...booked, "woocommerce waits, because updating is stopped"]);
  await sees("<i>holiday</i>");
  await page.getByText("Close this order by hand").click();
  await inspect(page, "order");
  await node.api("POST", "/v1/channels/woocommerce/resume");
  await woo.shows({ "SIM-001": 15 });
  await page.getByLabel("Still on the shelf").check();
  await click("button", "Close the order");
  await sees("by owner");
  await woo.shows({ "SIM-001": 18 });
  await page.goto("orders?status=closed");
  await lists("tbody th", ["#1043"]);
});

// The history of a SKU is read only so far, and the sale of a bestseller lies behind that.
test("a sale is found behind a thousand later movements", async () => {
  const movements = Array.from({ length: 1000 }, (_, n) => ({ id: `box-${n}`, kind: "receipt", sku: "CAP", quantity: 1 }));
  await place(1044, "CAP", 4);
  await eventually(() => node.api("GET", "/v1/orders/north/7001044"));
  await node.api("POST", "/v1/movements", { movements });
  assert.match(await node.run("order", "show", "north", "#1044"), /sale .*"CAP":4[^]*may be left out/);
});

// A retry of "all that match" that took all would send a thousand poisoned messages to the workers again.
test("dead letters are searched, retried and deleted", async () => {
  await node.api("PUT", "/v1/topics/labels", { attempts: 1 });
  const bodies = [{ parcel: NAME }, { parcel: "B" }, { parcel: "C" }, { parcel: `${"D".repeat(1500)} its end` }];
  await node.api("POST", "/v1/topics/labels/messages", { messages: bodies.map((body) => ({ body })) });
  const { messages } = await node.api("POST", "/v1/topics/labels/lease", { group: "printer", max: 4 });
  const reasons = ["<u>no paper</u>", "timeout", "timeout", "too long"];
  for (const [n, { lease }] of messages.entries()) await node.api("POST", "/v1/topics/labels/nack", { leases: [lease], reason: reasons[n] });
  const depth = async () => (await node.api("GET", "/v1/topics/labels")).depth;
  await page.goto("system");
  await inspect(page, "system");
  await click("link", "labels");
  await sees(NAME);
  await inspect(page, "topic");
  await click("link", "Show more of it");
  await sees("its end");
  await page.getByLabel("Reason contains").fill("timeout");
  await click("button", "Retry all that match");
  await sees("Put 2 dead letters back");
  await page.goto("system/topic?topic=labels");
  await click("button", `Retry ${messages[0].id}`);
  await sees("Put 1 dead letter back");
  assert.deepEqual(await depth(), { ready: 3, delayed: 0, leased: 0, dead: 1 });
  await page.getByText("Delete", { exact: true }).click();
  await click("button", `Delete ${messages[3].id} for good`);
  await sees("No dead letters");
  await click("button", "Pause");
  await sees("is paused");
  assert.deepEqual((await node.api("POST", "/v1/topics/labels/lease", { group: "printer" })).messages, []);
  await click("button", "Undo");
  await sees("is resumed");
  await page.getByRole("link", { name: /^Messages/ }).click();
  await page.getByLabel("Body contains").fill('"B"');
  await lists("pre", ['{"parcel":"B"}']);
});

// A webhook that could not be read may be a sale, and its body is all that is left of it.
test("deliveries that could not be applied show their bodies, and a reader gets no buttons", async () => {
  for (const body of ["<script>first</script>", "second"]) await webhook(body);
  await page.goto("system/topic?topic=deliveries");
  await lists("pre", ["second", "<script>first</script>"]);
  await click("button", "Retry all");
  await sees("Nothing could be applied");
  const guest = await open(node, TOKENS.guest);
  await guest.goto("system/topic?topic=deliveries");
  assert.deepEqual([await guest.locator("pre").count(), await guest.locator("#content button").count()], [2, 0]);
});

// A programmer would find out by trial which token an operation needs, and what it answers.
test("the reference shows the scope and an answer", async () => {
  await page.goto("/docs");
  await page.getByLabel("Filter").fill("/v1/orders/{channel}");
  const close = page.locator("article", { hasText: "Closes an order" });
  assert.equal(await close.locator(".scope").textContent(), "write");
  assert.equal(JSON.parse(await close.locator(".answer").textContent()).status, "closed");
  // The articles that the filter hides would only make axe slow.
  await page.locator("article[hidden]").evaluateAll((hidden) => hidden.forEach((article) => article.remove()));
  await inspect(page, "reference");
});
