// Promise: the steps of docs/guide/ work as written, from the first start to the last shop that is disconnected.
// With SCREENSHOTS=docs/guide/images, this file renews the guide's pictures. Install pngquant and the font Inter for that.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before } from "node:test";
import {
  Node, Shop, browse, chatWebhook, click, eventually, field, file, fill, follow, page, people, press, scan, sees, stop, task,
} from "./world.js";

const PRODUCTS = [
  ["APRON-LINEN", "Linen apron", 18],
  ["BOARD-OAK", "Oak cutting board", 12],
  ["BOWL-SAND", "Serving bowl, sand", 26],
  ["CANDLE-BEE", "Beeswax candle", 64],
  ["CARAFE-1L", "Glass carafe, 1 litre", 14],
  ["MUG-BLUE", "Stoneware mug, blue", 48],
  ["MUG-WHITE", "Stoneware mug, white", 35],
  ["TEAPOT-IRON", "Cast iron teapot", 5],
  ["TOWEL-STRIPE", "Tea towel, striped", 80],
];
const WIDTH = 1200;
let node, retail, outlet;

function startShop(kind, name, differences = {}) {
  const rows = PRODUCTS.map(([sku, , units]) => `${sku},${differences[sku] ?? units}\n`);
  return Shop.start(kind, "--name", name, "--items", file(`${name}-items.csv`, `sku,quantity\n${rows.join("")}`));
}

before(async () => {
  [node, retail, outlet] = await Promise.all([
    Node.firstStart(), startShop("woocommerce", "retail"), startShop("woocommerce", "outlet", { "MUG-BLUE": 52, "BOARD-OAK": 9 }),
  ]);
  people.Owner = await browse(node, { viewport: { width: WIDTH, height: 720 } });
});
after(stop);

const chapter = (name, steps) => task("Owner", name, steps, Infinity);
const bothShow = (expected) => Promise.all([retail.shows(expected), outlet.shows(expected)]);

async function picture(name) {
  if (!process.env.SCREENSHOTS) return;
  const bottom = await page.evaluate(() => {
    document.activeElement.blur();
    scrollTo(0, 0);
    document.querySelector("#messages")?.replaceChildren();
    return (document.querySelector("#content") ?? document.querySelector("form")).getBoundingClientRect().bottom;
  });
  await page.mouse.move(0, 0);
  await page.setViewportSize({ width: WIDTH, height: Math.max(720, Math.ceil(bottom) + 24) });
  const path = join(process.env.SCREENSHOTS, `${name}.png`);
  await page.screenshot({ path });
  // The pictures are compiled into the binary, and a palette saves two thirds of their size.
  const { error } = spawnSync("pngquant", ["--force", "--nofs", "--strip", "--output", path, path]);
  if (error) console.warn(`${name}.png is not compressed: install pngquant`);
}

async function beginConnecting(platform) {
  await follow(/^Shops$/);
  await follow("Connect a shop");
  await follow(platform);
}

async function beginDisconnecting(name) {
  await follow(/^Shops$/);
  await follow(new RegExp(`^${name}$`));
  await follow("Disconnect");
}

const keyOf = ({ settings }) => ({
  "Address of the shop": settings["api.base_url"],
  "Consumer key": settings["api.consumer_key"],
  "Consumer secret": settings["api.consumer_secret"],
});

async function goLive(name) {
  await press("Continue");
  await press("Go live");
  await sees(page, `${name} is live`);
}

async function download(name) {
  const [saved] = await Promise.all([page.waitForEvent("download"), follow(name)]);
  return readFileSync(await saved.path(), "latin1");
}

chapter("connect the first shop", async () => {
  await page.goto(node.ownerLink);
  await picture("server");
  await fill({ "Your name": "Owner", "New password": "correct horse" });
  await press("Save and sign in");
  await beginConnecting("WooCommerce");
  await fill({ Name: "retail", ...keyOf(retail), "Address of the shop": "https://shop.example.com" });
  await picture("first-shop");
  await fill(keyOf(retail));
  await press("Check and connect");
  await goLive("retail");
  await retail.shows({ "MUG-BLUE": 48 });
  // A simulated shop names its products by their SKUs.
  for (const [sku, name] of PRODUCTS) await node.api("PUT", `/v1/skus/${sku}`, { name });
});

chapter("connect a second shop whose quantities differ", async () => {
  await beginConnecting("WooCommerce");
  await fill({ Name: "outlet", ...keyOf(outlet) });
  await press("Check and connect");
  await sees(page, /Whose quantities are right\?.* Different 2/);
  await picture("second-shop");
  await outlet.shows({ "MUG-BLUE": 52, "BOARD-OAK": 9 });
  await goLive("outlet");
  await bothShow({ "MUG-BLUE": 48, "BOARD-OAK": 12 });
  retail.type("sell MUG-BLUE 3\nsell BOWL-SAND 2");
  outlet.type("sell TEAPOT-IRON 1");
  await bothShow({ "MUG-BLUE": 45, "BOWL-SAND": 24, "TEAPOT-IRON": 4 });
});

chapter("receive goods", async () => {
  await follow("Purchasing");
  await field("These goods").selectOption("are ordered, and on their way");
  await fill({ "Purchase order": "PO-101", Supplier: "Example Ceramics", List: "MUG-BLUE 24\nMUG-WHITE 24" });
  await press("Show the differences");
  await press("Apply");
  await sees(page, "48 units on the way");
  await follow("Purchasing");
  await follow("PO-101");
  await fill({ List: "MUG-BLUE 24\nMUG-WHITE 12" });
  await press("Show the differences");
  await sees(page, "12 open");
  await picture("receive");
  await press("Apply");
  await bothShow({ "MUG-BLUE": 69, "MUG-WHITE": 47 });
});

chapter("count stock", async () => {
  await follow("Count");
  await scan("BOARD-OAK 11", "BOWL-SAND 27", "MUG-BLUE 70");
  await sees(page, "(MUG-BLUE) 70");
  await press("Show the differences");
  await sees(page, "What would change");
  await picture("count");
  await press("Apply");
  await bothShow({ "BOARD-OAK": 11, "BOWL-SAND": 25, "MUG-BLUE": 67 });
});

chapter("keep safety stock", async () => {
  await follow(/^Shops$/);
  await follow("Rules");
  await fill({ "Safety stock on outlet": "2" });
  await sees(page, "listings will change");
  await picture("prevent-oversells");
  await press("Save the rule");
  await Promise.all([retail.shows({ "TEAPOT-IRON": 4 }), outlet.shows({ "TEAPOT-IRON": 2 })]);
});

chapter("change stock", async () => {
  await follow(/^Stock$/);
  await fill({ "On hand of APRON-LINEN": "+3", Reason: "Found" });
  await press("Save");
  await Promise.all([retail.shows({ "APRON-LINEN": 21 }), outlet.shows({ "APRON-LINEN": 19 })]);
  await eventually(async () => assert.equal(await page.locator("#sku-APRON-LINEN [data-label=outlet]").innerText(), "19"));
  await picture("change-stock");
});

chapter("handle alerts", async () => {
  const messages = [];
  await follow("Settings");
  await fill({ "Chat name": "team", "Webhook URL": await chatWebhook(messages) });
  await press("Add the chat");
  await sees(page, "Saved for all servers");
  await press("Send a test message");
  await eventually(() => assert.match(messages.join(), /test/i));
  assert.doesNotMatch(await page.content(), /hook-secret/);

  await follow(/^Shops$/);
  await follow(/^outlet$/);
  await press("Stop updating outlet");
  await sees(page, "not updated, keeps selling");
  retail.type("sell TEAPOT-IRON 4");
  outlet.type("sell TEAPOT-IRON 1");
  await follow("Home");
  await follow("Needs attention");
  await sees(page, /Oversold.*TEAPOT-IRON/);
  await picture("alerts");
  await follow(/^Shops$/);
  await press("Update again outlet");
  await bothShow({ "TEAPOT-IRON": 0 });
});

// Odoo comes late, since it takes over receiving and counting.
chapter("add Odoo, and verify the result", async () => {
  const { settings } = await startShop("odoo", "odoo", { "TEAPOT-IRON": 16 });
  await beginConnecting("Odoo");
  await fill({ "Address of Odoo": settings["api.base_url"], "API key": settings["api.token"] });
  await field("How does Odoo get the orders").selectOption("deliveries");
  await press("Check and connect");
  await click(field("Follow the quantities of odoo"));
  await goLive("odoo");
  await retail.shows({ "TEAPOT-IRON": 10, "APRON-LINEN": 18 });
  retail.type("sell APRON-LINEN 1");
  await outlet.shows({ "APRON-LINEN": 15 });
  await follow(/^Shops$/);
  await follow(/^Audit$/);
  await press("Audit now");
  await eventually(async () => {
    const rows = await page.getByRole("row", { name: /retail|outlet|odoo/ }).allInnerTexts();
    assert.equal(rows.filter((row) => /Complete.*\s0\s+\d+$/s.test(row)).length, 3, rows.join("\n"));
    assert.equal(rows.filter((row) => row.includes("9 of 9")).length, 2, rows.join("\n"));
  });
});

chapter("leave", async () => {
  await follow(/^Stock$/);
  assert.match(await download("Export"), /^PK/);
  await follow("Home");
  assert.match(await download("Export"), /MUG-BLUE/);
  await follow("Settings");
  await follow("System");
  assert.ok(await download("Download a backup"));
  await follow(/^Shops$/);
  await follow("Rules");
  await press("Remove this rule");
  await press("Remove the rule");
  await bothShow({ "APRON-LINEN": 17 });
  for (const [name, choice] of [["outlet", "Leave its quantities"], ["retail", "Set them to 0"]]) {
    await beginDisconnecting(name);
    await click(field(choice));
    await click(field("Close them as shipped"));
    if (name === "outlet") await picture("leave");
    await press("Disconnect");
    await page.waitForURL((url) => !url.pathname.endsWith("disconnect"));
  }
  await retail.shows({ "APRON-LINEN": 0, "MUG-BLUE": 0 });
  await outlet.shows({ "APRON-LINEN": 17, "MUG-BLUE": 45 });
});
