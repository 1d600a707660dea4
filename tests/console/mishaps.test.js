// Promise: the console loses no input and books nothing twice, whatever happens to sessions, people and nodes.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { Node, TOKENS, eventually, file, inspect, open, sees, stop } from "./world.js";

const HOSTILE = '<img src=x onerror="document.title=1">\u202Eשלום';
let node, other, site, page, second;
const pictures = [];

before(async () => {
  site = createServer((request, answer) => {
    pictures.push(request.url);
    const action = `${node.url}/console/stock/correct?sku=MUG&from=10&to=0&reason=x`;
    answer.setHeader("content-type", "text/html").end(`<form method="post" action="${action}"><button>Win</button></form>`);
  });
  await new Promise((resolve) => site.listen(0, "127.0.0.1", resolve));
  const { port } = site.address();
  [node, other] = await Promise.all([Node.start(1, `console.pictures = ["http://127.0.0.1:${port}"]`), Node.start(2)]);
  await node.api("POST", "/cluster/init", { members: [{ id: 2, region: "eu-2", peer: other.peer, admin: other.admin }] });
  await eventually(() => node.api("POST", "/v1/imports/stock", "sku,on_hand\nMUG,10\nCUP,10\n../<b>&x=1,10\n"));
  await node.api("PUT", "/v1/skus/MUG", { name: HOSTILE, picture: `http://127.0.0.1:${port}/allowed.png` });
  await node.api("PUT", "/v1/skus/CUP", { picture: `http://localhost:${port}/other.png` });
  [page, second] = [await open(node, TOKENS.clerk), await open(other)];
});
after(() => stop().then(() => site.close()));

const history = async (sku) => (await node.api("GET", `/v1/stock/${sku}/movements`)).items;
const onHand = async (sku) => (await node.api("GET", `/v1/stock/${sku}?consistency=linearizable`)).on_hand;

async function edit(on, sku, units, reason) {
  await on.getByLabel(`On hand of ${sku}`).fill(units);
  await on.locator(`#sku-${sku}`).getByLabel("Reason").fill(reason);
}
const save = (on, sku) => on.locator(`#sku-${sku}`).getByRole("button", { name: "Save" });

test("names stay text, and pictures come from allowed sites only", async () => {
  await sees(page, '<img src=x onerror="document.title=1">שלום');
  await eventually(() => assert.deepEqual([...new Set(pictures)], ["/allowed.png"]));
  await page.getByRole("link", { name: "../<b>&x=1" }).click();
  await sees(page, "SKU ../<b>&x=1");
  await page.goBack();
});

test("another site cannot press a button", async () => {
  const stranger = await page.context().newPage();
  await stranger.goto(`http://127.0.0.1:${site.address().port}/`);
  await stranger.getByRole("button").click();
  await sees(stranger, "did not come from a page of the console");
  await stranger.close();
  assert.equal(await onHand("MUG"), 10);
});

test("a correction counts once, under the token's name, even if its answer is lost", async () => {
  await edit(page, "MUG", "1,005", HOSTILE);
  await inspect(page, "stock-editing");
  await page.route("**/stock/correct", (route) => route.fetch({ headers: { ...route.request().headers(), "sec-fetch-site": "same-origin" } }).then(() => route.abort()), { times: 1 });
  await save(page, "MUG").click();
  await sees(page, "The server did not respond");
  await node.run("stock", "receive", "MUG", "5");
  await save(page, "MUG").dblclick();
  await sees(page, "MUG has 1,005 on hand now");
  const booked = (await history("MUG")).slice(0, 2).map((line) => [line.quantity, line.booked_by.token, line.reason]);
  assert.deepEqual(booked, [[5, "owner", null], [995, "clerk", HOSTILE]]);
});

test("two people edit one SKU", async () => {
  await edit(page, "CUP", "7", "Damaged");
  await edit(second, "CUP", "12", "Found");
  await save(second, "CUP").click();
  // The page goes on showing new numbers around the form in which a person types.
  await eventually(async () => assert.equal(await page.locator("#sku-CUP [data-label=Available]").innerText(), "12"));
  await save(page, "CUP").click();
  await sees(page, "CUP went from 10 to 12 on hand while you were typing");
  assert.equal(await onHand("CUP"), 12);
  await page.getByRole("button", { name: "Set it to 7 anyway" }).click();
  await page.getByRole("button", { name: "Undo" }).click();
  await sees(page, "Undone: Counted CUP");
  assert.equal(await onHand("CUP"), 12);
  assert.deepEqual((await history("CUP")).map((line) => line.quantity), [5, -5, 2, 10]);
});

test("a delivery is not booked over one that came since its preview", async () => {
  await node.api("POST", "/v1/imports/receipt?reference=PO-1&new_skus=true", "sku,arrived\nJUG,10\n");
  await page.goto("receive?reference=PO-1");
  await page.getByLabel("List").fill("JUG 5");
  await page.getByRole("button", { name: "Show the differences" }).click();
  await page.getByRole("button", { name: "Apply" }).waitFor();
  await node.api("POST", "/v1/imports/receipt?reference=PO-1&delivery=partial+receipt+2", "sku,arrived\nJUG,10\n");
  await page.getByRole("button", { name: "Apply" }).click();
  await sees(page, "20 units arrived for this order before");
  await page.route("**/changes/import", async (route) => {
    if (route.request().postData().includes("book=true")) {
      await page.getByLabel("Scan").fill("CUP");
      await page.keyboard.press("Enter");
    }
    await route.continue();
  });
  await page.getByRole("button", { name: "Apply" }).click();
  await sees(page, "The lines that you scanned meanwhile are still on the list");
  await page.unrouteAll();
  assert.deepEqual([await onHand("JUG"), await page.getByLabel("List").inputValue()], [25, "CUP\n"]);
});

test("a token that may only read changes nothing, and a session ends on request", async () => {
  const guest = await open(node, TOKENS.guest);
  assert.equal(await guest.getByLabel("On hand of").count(), 0);
  const refusal = await guest.evaluate(() => fetch("stock/archive?sku=CUP&archived=true", { method: "POST" }).then((answer) => answer.status));
  assert.equal(refusal, 403);
  const cookies = await guest.context().cookies();
  await guest.getByRole("button", { name: "Sign out" }).click();
  await guest.getByText("Use an API token").click();
  await guest.getByLabel("Token").fill("wrong");
  await guest.getByRole("button", { name: "Sign in with the token" }).click();
  await sees(guest, "does not know that token");
  await inspect(guest, "sign-in");
  await guest.context().addCookies(cookies);
  assert.equal((await guest.goto("stock")).status(), 401);
  await guest.close();
});

test("a file of 50 MB is previewed and booked", async () => {
  const rows = Array.from({ length: 500 }, (_, row) => `BIG-${row},3,${"x".repeat(row < 100 ? 1 : 125_000)}`);
  await second.goto("changes");
  await second.getByLabel("Upload a file").setInputFiles(file("large.csv", `sku,on_hand,remark\n${rows.join("\n")}\n`));
  const patience = { timeout: 180_000 };
  await second.getByRole("button", { name: "Apply" }).click(patience);
  await second.getByText("Applied:").first().waitFor(patience);
  await sees(second, "Applied: 1,500 units added to 500 stock levels");
  await second.close();
});

test("a count outlasts a reload, a lost majority and the end of its session", async () => {
  await page.goto("count");
  await page.getByLabel("List").fill("CUP 4\nMUG 3");
  await page.reload();
  await page.getByRole("button", { name: "Show the differences" }).click();
  await page.getByRole("button", { name: "Apply" }).waitFor();
  await other.kill();
  await page.locator("#alarm .note").waitFor();
  const reader = await page.context().newPage();
  await reader.goto("stock?search=cup");
  await edit(reader, "CUP", "99", "Found");
  await save(reader, "CUP").click();
  await sees(reader, "cannot reach enough of the others");
  assert.equal(await reader.getByLabel("On hand of CUP").inputValue(), "99");
  await reader.close();
  await node.kill();
  await sees(page, "The server does not respond");
  await Promise.all([node.restart(), other.restart()]);
  await page.getByLabel("Token").fill(TOKENS.clerk);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByRole("button", { name: "Apply" }).click();
  await sees(page, "Applied: 1,015 units removed from 2 stock levels");
  assert.deepEqual([await onHand("CUP"), await onHand("MUG")], [4, 3]);
  await page.goto("count");
  assert.equal(await page.getByLabel("List").inputValue(), "");
});
