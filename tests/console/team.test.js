// Promise: a team runs its second week in the browser, from the link that the first start prints. Each task begins on
// Home, needs at most six clicks, and is judged by what the shop shows. The rarer tasks are in upkeep.test.js.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before } from "node:test";
import {
  Node, Shop, actAs, browse, chatWebhook, click, eventually, field, file, fill, follow, inspect, mailServer, page, people, press,
  scan, sees, stop, task,
} from "./world.js";

const PASSWORD = "correct horse";
const BARCODE = "4006381333931";
const mails = [];
const smtp = mailServer(mails);
const supplier = createServer((request, answer) => {
  if (request.url === "/moved") answer.writeHead(302, { location: `http://localhost:${supplier.address().port}/stock.csv` });
  answer.end("sku,on_hand\nSIM-006,500\n");
});
const host = (server) => `127.0.0.1:${server.address().port}`;
let node, shop;

before(async () => {
  await Promise.all([smtp, supplier].map((server) => new Promise((resolve) => server.listen(0, "127.0.0.1", resolve))));
  [node, shop] = await Promise.all([Node.firstStart(), Shop.start("shopify", "--items", "6", "--quantity", "20")]);
  [people.Ann] = await Promise.all([browse(node), shop.connect(node)]);
  people.Ben = await browse(node);
});
after(() => stop().then(() => [smtp, supplier].forEach((server) => server.close())));

const level = async (sku, location) => (await node.api("GET", `/v1/stock/${sku}`)).locations[location].on_hand;

task("Ann", "become the owner, once", async () => {
  for (const [name, outcome] of [["Ann", "To do"], ["Eve", "This link was used"]]) {
    await page.goto(node.ownerLink);
    await fill({ "Your name": name, "New password": PASSWORD });
    await press("Save and sign in");
    await sees(page, outcome);
  }
  await inspect(page, "join");
});

task("Ann", "give a login", async () => {
  await follow(/^Ann$/);
  await fill({ "Their name": "Ben <b>Ö" });
  await click(field("Warehouse"));
  await press("Create the link");
  await people.Ben.goto(await field("Link").inputValue());
  await inspect(page, "people");
  actAs("Ben");
  await fill({ "New password": PASSWORD });
  await press("Save and sign in");
  await sees(page, "Ben <b>Ö Sign out");
});

task("Ben", "adjust by a difference, and nothing beyond the role", async () => {
  await follow(/^Stock$/);
  await sees(page, "Orders Purchasing Counts Help");
  await fill({ "On hand of SIM-001": "50301234", Reason: "Found" });
  await press("Save");
  await sees(page, /Is this right\? .*from 20 to 50,301,234/);
  await fill({ "On hand of SIM-001": "+3" });
  await press("Save");
  await shop.shows({ "SIM-001": 23 });
  await follow("SIM-001");
  await sees(page, /Corrected up 3 23 23 Ben <b>Ö Found/);
  for (const action of ["stock/archive?sku=SIM-001&archived=true", "people/reset?name=Ann", "settings/save?setting=token.x&set.scopes=read"]) {
    assert.equal(await page.evaluate((to) => fetch(`/console/${to}`, { method: "POST" }).then(({ status }) => status), action), 403, action);
  }
});

task("Ann", "add a product", async () => {
  await follow(/^Stock$/);
  await follow("Add a product");
  await fill({ SKU: "SIM-001", "Product name": "Blue mug", Barcode: BARCODE, "On hand": "7" });
  await press("Add the product");
  await sees(page, "exists already");
  await inspect(page, "new-product");
  await fill({ SKU: "MUG" });
  await press("Add the product");
  await sees(page, /SKU MUG · barcode 4006381333931.* Available 7/);
});

task("Ann", "edit products together", async () => {
  await follow(/^Stock$/);
  await click(field("Select all"));
  assert.deepEqual(await page.locator("th.shop").allInnerTexts(), ["shopify"]);
  await inspect(page, "stock-selected");
  await press("Edit selected");
  await page.waitForURL("**/stock/edit?*");
  await fill({ "On hand of SIM-001": "-1", "On hand of SIM-002": "12", "Reorder point of SIM-003": "29", "On hand of SIM-006": "0" });
  await inspect(page, "edit-products");
  await node.api("POST", "/v1/movements", { movements: [1, 2, 3].map((n) => ({ id: `${n}`, kind: "receipt", sku: `SIM-00${n}`, quantity: 5 })) });
  await press("Save all");
  await sees(page, "SIM-002 went to 25 on hand while you were typing");
  await press("Save mine anyway");
  await sees(page, "Saved: 3 stock levels and 1 reorder point");
  await shop.shows({ "SIM-001": 27, "SIM-002": 12, "SIM-003": 25, "SIM-006": 0 });
});

task("Ann", "get low stock by mail", async () => {
  await follow("Settings");
  await fill({ "Send to": "ann@shop.example", "Sender's address": "stock@shop.example", "SMTP server": host(smtp) });
  await fill({ "Low-stock digest at": "0 0 29 2 *" });
  await press("Save mail");
  await sees(page, "Saved for all servers");
  await press("Send a test message");
  await sees(page, "A test message was sent to ann@shop.example");
  await eventually(() => assert.match(mails.join(), /Sold out\n.*SIM-006.*: 0 available[^]*Low stock[^]*SIM-003.*: 25 available/));
});

task("Ann", "set up backups and a token", async () => {
  await follow("Home");
  await follow("Set up backups");
  await fill({ "Folder or bucket URL": `${file("backups", "")}.d`, "Every day at": "4:30" });
  await press("Save backups");
  await sees(page, "Saved for all servers");
  await fill({ Program: "scanner" });
  await press("Create a token");
  const headers = { authorization: `Bearer ${await field("The new token").inputValue()}` };
  assert.equal((await (await fetch(`${node.url}/cluster/backup-status`, { headers })).json()).schedule, "30 4 * * * Europe/Berlin");
  assert.equal(await field("Every day at").inputValue(), "04:30");
  await sees(page, "me read, write, admin set in the config file");
  await inspect(page, "settings");
});

task("Ann", "save the recovery key", async () => {
  await follow("Home");
  await follow("Needs attention");
  await follow("Save the recovery key");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page.getByRole("link", { name: "Download the recovery key" }))]);
  assert.match(readFileSync(await download.path(), "utf8"), /^stockraft-key-/);
  await page.reload();
  await press("I have stored it safely");
  await sees(page, "The recovery key is marked as saved");
  await page.getByText("not saved", { exact: true }).waitFor({ state: "hidden" });
});

task("Ann", "add and test an outgoing webhook", async () => {
  const posts = [];
  await follow("Settings");
  await fill({ "Endpoint name": "shipping", "Endpoint URL": await chatWebhook(posts) });
  await press("Add the endpoint");
  assert.match(await field("The signing secret").inputValue(), /^whsec_/);
  await press(/^Test$/);
  await sees(page, "The endpoint accepted a test message");
  assert.ok(posts.some((body) => JSON.parse(body).type === "test"));
});

task("Ann", "add a second warehouse", async () => {
  await follow(/^Stock$/);
  await follow("Locations");
  await fill({ "New location": "outlet" });
  await press("Add");
  await field("Kind of outlet").waitFor();
  await inspect(page, "new-location");
});

task("Ann", "order what runs out, and receive it", async () => {
  await follow("Purchasing");
  await follow("Reorder");
  await follow("New purchase order");
  await fill({ Supplier: "Acme", Due: "2031-01-31" });
  await inspect(page, "purchase");
  await press("Create the purchase order");
  await sees(page, "From Acme. Due Jan 31, 2031.");
  await press("All arrived");
  await shop.shows({ "SIM-003": 30 });
});

task("Ben", "send a transfer", async () => {
  await follow(/^Stock$/);
  await click(field("Select SIM-002"));
  await press("Transfer selected");
  await page.waitForURL("**/stock/transfer?*");
  await fill({ "Units of SIM-002": "5", Reference: "T-1" });
  await inspect(page, "transfer");
  await press("Send the transfer");
  await sees(page, "is on its way to outlet");
  await shop.shows({ "SIM-002": 7 });
});

task("Ben", "receive a part of the transfer", async () => {
  await follow("Purchasing");
  await follow("T-1");
  await sees(page, /From main. 5 units on the way.*to outlet/);
  await inspect(page, "incoming");
  await fill({ List: "SIM-002 2" });
  await press("Show the differences");
  await press("Apply");
  await eventually(async () => assert.equal(await level("SIM-002", "outlet"), 2));
});

task("Ben", "receive the rest of the transfer", async () => {
  await follow("Purchasing");
  await follow("T-1");
  await press("All arrived");
  await sees(page, "3 units received");
  await shop.shows({ "SIM-002": 7 });
  await follow(/^Stock$/);
  await field("Location").selectOption("outlet");
  await eventually(async () => assert.deepEqual(await page.locator("[data-label=Available]").allInnerTexts(), ["5"]));
});

task("Ben", "take a return", async () => {
  shop.type("sell SIM-004 4\nship");
  await eventually(async () => assert.equal(await level("SIM-004", "main"), 16));
  await follow("Orders");
  await follow(/^#/);
  await fill({ Sellable: "2", Damaged: "1" });
  await press("Take the return");
  await sees(page, "2 sellable 1 damaged");
  await inspect(page, "return");
  await shop.shows({ "SIM-004": 18 });
  await node.run("order", "return", "shopify", new URL(page.url()).searchParams.get("order"), "SIM-004", "--damaged", "1");
  assert.equal(await level("SIM-004", "damaged"), 2);
});

task("Ann", "add a supplier's feed", async () => {
  await follow("Settings");
  await follow("Feeds");
  await fill({ "Feed name": "acme", "URL of the file": `http://${host(supplier)}/moved` });
  await click(page.getByLabel("Allow private redirects"));
  await press("Add the feed");
  await sees(page, "The feed is added.");
  // An undo would only turn the supplier's stock into the merchant's own.
  assert.equal(await page.getByRole("button", { name: "Undo" }).count(), 0);
  await eventually(async () => assert.equal(await level("SIM-006", "acme"), 500));
  await inspect(page, "feeds");
  assert.equal((await node.api("GET", "/v1/stock/SIM-006")).sellable, 0);
  await shop.shows({ "SIM-006": 0 });
});

task("Ann", "see the sales and the stock's value", async () => {
  await follow("Home");
  await sees(page, "Value at cost No costs yet");
  await node.api("POST", "/v1/imports/skus", "SKU;Cost\nMUG;1.012,50\n");
  await follow("Home");
  await sees(page, /shopify 4 .*Value at cost 7,087.50/);
  await inspect(page, "overview");
  await fill({ "At the end of": "2020-01-01" });
  await sees(page, "Value at cost 0.00");
});

task("Ben", "count on a phone, over a restart of the node", async () => {
  // Chromium on Linux reads no barcodes, so the camera and the detector are fakes.
  await page.addInitScript((rawValue) => {
    window.frameCount = 0;
    window.BarcodeDetector = class { detect = async () => (window.frameCount++, [{ rawValue }]); };
    navigator.mediaDevices.getUserMedia = async () => {
      const canvas = document.createElement("canvas");
      setInterval(() => canvas.getContext("2d").fillRect(0, 0, 9, 9), 100);
      return canvas.captureStream();
    };
  }, BARCODE);
  await page.setViewportSize({ width: 390, height: 800 });
  assert.equal(await page.getByRole("link", { name: "Count" }).count(), 0);
  await press("Menu");
  await follow("Count");
  await press("Camera");
  await eventually(async () => assert.ok(await page.evaluate(() => window.frameCount > 3)));
  await scan("MUG", "12345678");
  await sees(page, "Unknown: 12345678 1 Take back Blue mug (MUG) 2");
  await inspect(page, "scanning");
  await press("Take back");
  await node.kill();
  await scan("SIM-005", "SIM-005");
  await sees(page, "SIM-005: kept until the connection is back 2");
  await node.restart();
  await sees(page, /SIM-005\)? 2 Take back/);
  await page.reload();
  await press("Show the differences");
  await press("Apply");
  await sees(page, "removed from 2 stock levels");
  await shop.shows({ "SIM-005": 2 });
});

task("Ben", "count a shelf that Ann counts later", async () => {
  await follow("Count");
  await scan("SIM-001 9");
  const scanned = Number((await page.locator("[name=line_times]").inputValue()).split(",")[0]);
  await eventually(() => assert.ok(Date.now() > scanned));
  actAs("Ann");
  await page.goto("stock?search=SIM-001");
  await fill({ "On hand of SIM-001": "8", Reason: "Counted" });
  await press("Save");
  await shop.shows({ "SIM-001": 8 });
  actAs("Ben");
  await press("Show the differences");
  await sees(page, /1 row will be left out.*counted later/);
});

task("Ann", "replace a lost password", async () => {
  await people.Ben.context().clearCookies();
  await follow(/^Ann$/);
  await click(page.getByRole("row", { name: "Ben" }).getByRole("button", { name: "New password link" }));
  await people.Ben.goto(await field("Link").inputValue());
  actAs("Ben");
  await inspect(page, "new-password");
  await fill({ "New password": "another horse" });
  await press("Save and sign in");
  await sees(page, "Ben <b>Ö Sign out");
  await page.goto("stock");
  await fill({ "On hand of SIM-001": "+1", Reason: "Found" });
  await press("Save");
  await shop.shows({ "SIM-001": 9 });
});

task("Ann", "revoke a login", async () => {
  await follow("Settings");
  await follow("People");
  for (const [row, outcome] of [[0, "This is the last owner"], [1, "can no longer sign in"]]) {
    await click(page.getByRole("button", { name: "Remove" }).nth(row));
    await press("Remove the login");
    await sees(page, outcome);
  }
  assert.equal((await people.Ben.goto("stock")).status(), 401);
});

task("Ann", "change the password", async () => {
  await follow(/^Ann$/);
  await fill({ "Current password": PASSWORD, "New password": "battery staple" });
  await press("Change the password");
  await sees(page, "Your password is changed");
  await press("Sign out");
  await sees(page, "Forgot your password?");
  await page.waitForLoadState();
  await fill({ "Your name": "ann", Password: "battery staple" });
  await press("Sign in");
  await sees(page, "Ann Sign out");
  // The node has restarted since the digest.
  assert.equal(mails.filter((mail) => mail.includes("Sold out")).length, 1);
});
