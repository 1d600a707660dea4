// Mail and chat on three nodes. Without this, each node could send each item, or a new leader could send all again.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer as createHttp } from "node:http";
import { after, before, test } from "node:test";
import { MARKET, order } from "./sender.js";
import { Node, TOKENS, eventually, file, inspect, mailServer, open, stop } from "./world.js";

const CHATS = ["slack", "mattermost", "teams", "discord"];
const SHOP_WORDS = "Spirit level is locked by the return policy of this sales channel";
const FOREIGN = "<!channel> @everyone [pay](https://pay.example)";
/** The messages by recipient, and the paths that answer 500. */
const got = Object.fromEntries(["mail", ...CHATS].map((name) => [name, []]));
const broken = new Set(["discord", "shop"]);
let nodes;

const smtp = mailServer(got.mail);
const http = createHttp(async (request, answer) => {
  const [name, body] = [request.url.split("/")[1], Buffer.concat(await request.toArray()).toString()];
  if (!broken.has(name)) got[name].push(body);
  answer.writeHead(broken.has(name) ? 500 : 200).end(name === "shop" ? JSON.stringify({ error: SHOP_WORDS }) : "");
});

const about = (name, text) => got[name].filter((message) => message.includes(text));
const items = async (node, kind) => (await node.api("GET", "/v1/attention")).groups.find((group) => group.kind === kind)?.items ?? [];
/** Waits until each of these recipients has so many messages with a text. */
const told = (text, times = 1, names = Object.keys(got)) =>
  eventually(() => assert.deepEqual(names.map((name) => about(name, text).length), names.map(() => times), text));

/** Oversells a SKU, and waits for its messages. Anything that was due before is sent by then, and committed. */
async function oversell(sku) {
  const began = Date.now();
  await order(nodes[0], sku, { [sku]: 1 });
  await told(`${sku} is short`);
  await eventually(async () => {
    assert.ok((await nodes[0].api("GET", "/v1/attention")).recipients.every(({ sent }) => new Date(sent) > began));
  });
}

before(async () => {
  await Promise.all([smtp, http].map((server) => new Promise((resolve) => server.listen(0, "127.0.0.1", resolve))));
  const hooks = `http://127.0.0.1:${http.address().port}`;
  const config = `
    [notify]
    console_url = "https://stock.example"
    gather = "600ms"
    repeat_after = "1h"
    mail = { server = "127.0.0.1:${smtp.address().port}", from = "stock@shop.example", to = ["ann@shop.example"] }
    chat = [${CHATS.map((kind) => `{ name = "${kind}", kind = "${kind}", url = "${hooks}/${kind}/hook-secret" }`)}]
    ${MARKET}
    [[channel]]
    name = "webshop"
    kind = "generic"
    home = 3
    secrets = ["whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0"]
    poll = { every = "1s" }
    api = { base_url = "${hooks}/shop" }`;
  nodes = await Promise.all([1, 2, 3].map((id) => Node.start(id, config)));
  const members = nodes.slice(1).flatMap(({ id, peer, admin }) => ["--member", `${id},eu-${id},${peer},${admin}`]);
  await nodes[0].run("cluster", "init", ...members);
  await eventually(() => Promise.all(nodes.map(async ({ url }) => assert.ok((await fetch(`${url}/readyz?leader`)).ok))));
});
after(async () => {
  await stop();
  [smtp, http].forEach((server) => server.close());
});

test("a password is not sent in plain", async () => {
  const mail = 'mail = { server = "smtp.example", security = "plain", user = "stock", password = "a-long-password",';
  const config = readFileSync(nodes[0].config, "utf8").replace(/mail = .*?,/, mail);
  await assert.rejects(nodes[0].run("check", "--config", file("plain.toml", config)), { code: 2, stderr: /not sent in plain/ });
});

test("a burst is one message, in which foreign text stays text", async () => {
  await order(nodes[1], "1001\r\nBcc: eve@other.example", { "MUG-1": 1, "MUG-2": 1, "MUG-3": 1, [FOREIGN]: 1 });
  await told("MUG-1 is short", 1, ["mail", "slack", "mattermost", "teams"]);
  const [mail] = about("mail", "MUG-1 is short");
  assert.match(mail, /^Subject: stockraft needs attention: Oversold \(4\)/m);
  assert.match(mail, /https:\/\/stock.example\/console\/attention/);
  assert.doesNotMatch(mail, /^Bcc/m);
});

test("a chat that fails is shown and tried again, and the others get nothing twice", async () => {
  const [failure] = await eventually(async () => {
    const found = await items(nodes[1], "notification");
    assert.equal(found.length, 1);
    return found;
  });
  assert.equal(failure.reason, "its webhook responds with 500 Internal Server Error");
  await assert.rejects(nodes[1].run("attention", "test"), { code: 1, stdout: /discord.*responds with 500/ });
  assert.equal(about("mail", "Subject: stockraft: a test message").length, 1);
  broken.delete("discord");
  await told("MUG-1 is short");
  for (const name of CHATS) assert.doesNotMatch(about(name, "MUG-1 is short")[0], /<!channel|@everyone|https:\/\/pay/);
  assert.match(JSON.parse(about("discord", "MUG-1 is short")[0]).content, /\\\[pay\\\]/);
  await eventually(async () => assert.deepEqual(await items(nodes[1], "notification"), []));
  assert.ok(nodes.every(({ process }) => !process.output.includes("hook-secret")));
});

test("a SKU that keeps selling is sent while it does", async () => {
  let number = 0;
  await eventually(async () => {
    await order(nodes[0], `JUG-${(number += 1)}`, { JUG: 1 });
    assert.notDeepEqual(about("mail", "JUG is short"), []);
  });
});

test("each node knows why a shop fails that only one of them calls", async () => {
  await told("webshop cannot be reached");
  for (const node of nodes) await eventually(async () => assert.match((await items(node, "shop_down"))[0].reason, /500/));
  const page = await open(nodes[0]);
  await page.goto("channels");
  await page.locator("#shop-webshop .pill", { hasText: "cannot be reached" }).waitFor();
  await inspect(page, "channels-down");
  await page.getByRole("link", { name: "webshop", exact: true }).click();
  await page.locator("#problems").getByText(SHOP_WORDS).first().waitFor();
  await page.close();
});

test("a snoozed item is not sent until it is back", async () => {
  await oversell("VASE");
  await nodes[1].run("attention", "snooze", "oversold/VASE");
  await order(nodes[0], "VASE-2", { VASE: 1 });
  await oversell("BOWL");
  await told("VASE is short", 1);
  await nodes[2].run("attention", "unhide", "oversold/VASE");
  await told("VASE is short", 2);
});

test("a new leader repeats nothing and loses nothing", async () => {
  await nodes[0].api("POST", "/v1/channels/market/pause");
  await oversell("POT-1");
  const { leader } = await nodes[0].api("GET", "/cluster/status");
  await order(nodes[0], "1003", { "POT-2": 1 });
  await eventually(() => nodes[1].api("GET", "/v1/stock/POT-2"));
  await nodes.splice(leader - 1, 1)[0].kill();
  // A leader that dies between sending and committing causes a second message.
  await eventually(() => assert.ok(Object.keys(got).every((name) => about(name, "POT-2 is short").length > 0)));
  await told(`(node ${leader}) does not respond`);
  for (const text of ["MUG-1 is short", "POT-1 is short", "market is not updated"]) await told(text);
});

test("an item that comes back is sent again, but not at once", async () => {
  await nodes[0].api("POST", "/v1/channels/market/resume");
  await oversell("POT-3");
  await nodes[0].api("POST", "/v1/channels/market/pause");
  await oversell("POT-4");
  await told("market is not updated");
  for (const { config, process } of nodes) {
    writeFileSync(config, readFileSync(config, "utf8").replace('repeat_after = "1h"', 'repeat_after = "1s"'));
    process.kill("SIGHUP");
  }
  await told("market is not updated", 2);
  await told("MUG-1 is short");
});

test("a node without a majority says so on each page, and by mail", async () => {
  await nodes.pop().kill();
  await told("reaches only 1 of 3 servers");
  const { url } = nodes[0];
  const body = new URLSearchParams({ token: TOKENS.guest });
  const session = await fetch(`${url}/console/sign-in`, { method: "POST", body, headers: { origin: url }, redirect: "manual" });
  const cookie = session.headers.get("set-cookie").split(";")[0];
  const summary = await (await fetch(`${url}/console/attention/summary`, { headers: { cookie } })).text();
  assert.match(summary, /<div id="alarm"><p class="note bad".*reaches only 1 of 3 servers/);
});
