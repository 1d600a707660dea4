// A node, simulated shops and a browser. All of them are processes of their own, and a shop is judged by what it prints.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const PROGRAM = process.env.STOCKRAFT ?? join(import.meta.dirname, "../../target/debug/stockraft");
const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const TIMEOUT_MS = Number(process.env.TIMEOUT_MS ?? 60_000);

export const TOKENS = { owner: "owner-0123456789abcdef", clerk: "clerk-0123456789abcdef", guest: "guest-0123456789abcdef" };

const directory = mkdtempSync(join(tmpdir(), "stockraft-console-"));
const children = [];
let browser;

process.on("exit", () => {
  children.forEach((child) => child.kill("SIGKILL"));
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
});
process.on("SIGTERM", () => process.exit(1));

/** Ends all processes. */
export async function stop() {
  await browser?.close();
  children.forEach((child) => child.kill("SIGKILL"));
}

/** Repeats a check until it no longer throws, and returns its result. */
export async function eventually(check) {
  for (const end = Date.now() + TIMEOUT_MS; ; await sleep(150)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

/** Writes a file that only its owner can read, and returns its path. */
export function file(name, content) {
  writeFileSync(join(directory, name), content, { mode: 0o600 });
  return join(directory, name);
}

function start(args) {
  const child = spawn(PROGRAM, args, { cwd: directory });
  child.output = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (child.output += text));
  children.push(child);
  return child;
}

async function freePort() {
  const server = createServer();
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address();
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** An SMTP server that adds each mail to a list. */
export const mailServer = (mails) => createServer((socket) => {
  let mail;
  socket.on("error", () => {}).write("220 test\r\n");
  createInterface({ input: socket, crlfDelay: Infinity }).on("error", () => {}).on("line", (line) => {
    if (mail && line !== ".") return mail.push(line);
    if (mail) mails.push(mail.join("\n").replaceAll("=\n", ""));
    mail = line === "DATA" ? [] : undefined;
    socket.write(mail ? "354 go on\r\n" : "250 ok\r\n");
  });
});

/** Starts a chat service that adds each message to a list, and returns the URL of its webhook. */
export async function chatWebhook(messages) {
  const server = createHttpServer(async (request, response) => {
    messages.push(Buffer.concat(await request.toArray()).toString());
    response.setHeader("connection", "close").end("ok");
  });
  await new Promise((resolve) => server.unref().listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${server.address().port}/hook-secret`;
}

export class Node {
  token = TOKENS.owner;

  /** Starts a node of no cluster. `more` is added to its config. */
  static async start(id = 1, more = "") {
    const node = new Node();
    const [open, admin, peer] = [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
    Object.assign(node, { id, admin, peer, url: `http://${admin}`, webhooks: `http://${open}` });
    node.config = file(`${admin}.toml`, `
      node = { id = ${id}, region = "eu-${id}", data_dir = "data-${admin}" }
      listen = { public = "${open}", admin = "${admin}", peer = "${peer}" }
      raft = { heartbeat = "200ms", election = "1500ms" }
      allocation = { measure_every = "2s" }
      admin.tokens = [
        { name = "owner", secret = "${TOKENS.owner}", scopes = ["read", "write", "admin"] },
        { name = "clerk", secret = "${TOKENS.clerk}", scopes = ["read", "write"] },
        { name = "guest", secret = "${TOKENS.guest}", scopes = ["read"] },
      ]
      ${more}`);
    await node.restart();
    return node;
  }

  /** Starts a cluster of one node. */
  static async found(more = "") {
    const node = await Node.start(1, more);
    await node.api("POST", "/cluster/init");
    await eventually(async () => assert.ok((await fetch(`${node.url}/readyz`)).ok));
    return node;
  }

  /** Starts a node as a newcomer does, without a config. `ownerLink` is the link that it prints. */
  static async firstStart() {
    const [node, open, admin, peer] = [new Node(), await freePort(), await freePort(), await freePort()];
    Object.assign(node, { url: `http://127.0.0.1:${admin}`, webhooks: `http://127.0.0.1:${open}` });
    node.options = ["--public-port", open, "--admin-port", admin, "--peer-port", peer];
    await node.restart();
    node.ownerLink = await eventually(() => node.process.output.match(/http:\S+invitation=\S+(?=\n)/)[0]);
    node.token = await eventually(() => node.process.output.match(/STOCKRAFT_TOKEN=(\w+)\n/)[1]);
    return node;
  }

  async restart() {
    this.process = start(["serve", ...(this.options ?? ["--config", this.config])]);
    await eventually(() => fetch(`${this.url}/healthz`).catch(() => assert.fail(this.process.output)));
  }

  async kill() {
    await new Promise((resolve) => this.process.on("exit", resolve).kill("SIGKILL"));
  }

  async api(method, path, body) {
    const headers = { authorization: `Bearer ${this.token}` };
    const answer = await fetch(this.url + path, { method, headers, body: typeof body === "object" ? JSON.stringify(body) : body });
    const text = await answer.text();
    assert.ok(answer.ok, `${method} ${path}: ${text}`);
    return JSON.parse(text);
  }

  /** Runs a command of the command line, and returns its output. */
  async run(...args) {
    const env = { ...process.env, STOCKRAFT_NODE: this.url, STOCKRAFT_TOKEN: this.token };
    return (await promisify(execFile)(PROGRAM, args, { env, timeout: 120_000 })).stdout;
  }
}

export class Shop {
  /** Starts a simulated shop with the products SIM-001 and so on. Its channel is named after its kind. */
  static async start(kind, ...options) {
    const shop = new Shop();
    shop.kind = kind;
    shop.process = start(["sim-marketplace", "--kind", kind, "--no-target", "--listings", `${kind}.csv`, ...options]);
    await eventually(() => assert.match(shop.process.output, /\[\[channel\]\]/));
    const { output } = shop.process;
    const exported = (name) => output.match(new RegExp(`^export ${name}=(.*)`, "m"))[1];
    const value = (text) => (text.startsWith("env:") ? exported(text.slice(4)) : text).replaceAll("'", "");
    const given = [...output.matchAll(/ --(api|set) ([\w.]+)=(\S+)/g)];
    shop.settings = Object.fromEntries(given.map(([, flag, key, text]) => [flag === "api" ? `api.${key}` : key, value(text)]));
    return shop;
  }

  /** Connects it by the command line, with its own quantities as the opening count. */
  async connect(node) {
    const settings = Object.entries({ ...this.settings, "rate.per_second": 100, "poll.every": "2s" });
    await node.run("channel", "connect", this.kind, "--kind", this.kind, ...settings.flatMap((pair) => ["--set", pair.join("=")]),
      "--webhook-url", node.webhooks, "--opening", "new", "--live", "--yes");
  }

  /** Types a line into its terminal, such as `sell SIM-001 2`. */
  type(line) {
    this.process.stdin.write(`${line}\n`);
  }

  /** Waits until its customers can buy these units, by SKU. */
  async shows(expected) {
    await eventually(async () => {
      this.process.output = "";
      this.type("show");
      await sleep(60);
      const shown = new Map([...this.process.output.matchAll(/^(\S+) (-?\d+)$/gm)].map(([, sku, units]) => [sku, Number(units)]));
      assert.deepEqual(Object.fromEntries(Object.keys(expected).map((sku) => [sku, shown.get(sku)])), expected);
    });
  }
}

/** Opens a browser of its own. `page.faults` has the errors of its scripts. */
export async function browse(node, options = {}) {
  const onPath = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium")).find(existsSync);
  browser ??= await chromium.launch({ executablePath: process.env.CHROMIUM ?? onPath, args: ["--disable-gpu"] });
  const context = await browser.newContext({
    baseURL: `${node.url}/console/`, viewport: { width: 1440, height: 900 }, locale: "en-US", timezoneId: "Europe/Berlin", ...options,
  });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  page.faults = [];
  page.on("pageerror", (error) => page.faults.push(error.message));
  page.on("console", (line) => /Content.Security.Policy/.test(line.text()) && page.faults.push(line.text()));
  return page;
}

/** Opens Stock in a browser of its own, and signs in. */
export async function open(node, token = TOKENS.owner, options = {}) {
  const page = await browse(node, options);
  await page.goto(`${node.url}/console/stock#token=${token}`);
  await page.locator("#frame").waitFor();
  return page;
}

/** Waits until the open page has a text, or matches a pattern. Any white space counts as one space. */
export async function sees(page, wanted) {
  await eventually(async () => {
    const text = (await page.locator("body").innerText()).replace(/[\u2068\u2069]/g, "").replace(/\s+/g, " ");
    assert.ok(wanted.test?.(text) ?? text.includes(wanted), `the page lacks ${wanted}: ${text.slice(0, 3000)}`);
  });
}

/**
 * Checks the open page with axe-core: light at 1,440 pixels, and dark at 360. It must not scroll sideways.
 * With SCREENSHOTS=FOLDER, pictures of it are saved there.
 */
export async function inspect(page, name) {
  await page.evaluate(AXE);
  for (const [width, colorScheme] of [[360, "dark"], [1440, "light"]]) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    const found = await page.evaluate(async () => {
      const { violations } = await window.axe.run({ resultTypes: ["violations"] });
      const faults = violations.map(({ id, nodes }) => `${id}: ${nodes[0].html.slice(0, 200)}`);
      return document.documentElement.scrollWidth > innerWidth ? [...faults, "it scrolls sideways"] : faults;
    });
    if (process.env.SCREENSHOTS) {
      await page.setViewportSize({ width: Math.max(width, 390), height: 900 });
      await page.screenshot({ path: join(process.env.SCREENSHOTS, `${name}-${Math.max(width, 390)}.png`), fullPage: true });
    }
    assert.deepEqual([...found, ...page.faults], [], `${name} at ${width} pixels: ${[...found, ...page.faults].join("\n")}`);
  }
}

const CLICKS_MAX = 6;
let clicks = 0;
let isOnTrack = true;

/** The page of each person, by name. */
export const people = {};
/** The page on which `field`, `press`, `follow`, `fill` and `scan` act. */
export let page;

export function actAs(person) {
  page = people[person];
}

/** A test that begins on Home and limits its clicks. Tasks build on each other, so a failure ends the file. */
export function task(person, name, steps, clicksMax = CLICKS_MAX) {
  test(`${person}: ${name}`, async (context) => {
    assert.ok(isOnTrack, "an earlier task has failed");
    [isOnTrack, clicks] = [false, 0];
    actAs(person);
    await page.goto("overview");
    await steps();
    context.diagnostic(`clicks: ${clicks}`);
    assert.ok(clicks <= clicksMax, `${clicks} clicks`);
    assert.deepEqual(page.faults, []);
    isOnTrack = true;
  });
}

export async function click(target) {
  clicks += 1;
  await target.click();
}

export const field = (name) => page.getByLabel(name).locator("visible=true").first();
export const press = (name) => click(page.getByRole("button", { name }).first());
export const follow = (name) => click(page.getByRole("link", { name }).first()).then(() => page.waitForLoadState());

/** Fills in a form. That takes one click, since Tab reaches the further fields. */
export async function fill(values) {
  clicks += 1;
  for (const [name, text] of Object.entries(values)) await field(name).fill(text);
}

export async function scan(...codes) {
  for (const code of codes) await field("Scan").fill(code).then(() => page.keyboard.press("Enter"));
}
