// Promise: the TypeScript package installs from its tarball, and its worker loses no message when a handler or a node fails.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { MARKET, order } from "../console/sender.js";
import { Node, TOKENS, eventually, file, stop } from "../console/world.js";

const ROOT = join(import.meta.dirname, "../..");
const PACKAGE = join(ROOT, "deploy/typescript");
const EXAMPLE = readFileSync(join(ROOT, "docs/use/typescript.md"), "utf8").match(/```js\n([^]*?)\n```/)[1];
const project = dirname(file("package.json", '{ "type": "module" }'));
const run = (program, ...args) => promisify(execFile)(program, args, { cwd: project });
const workers = [];
let nodes, Worker;

const publish = (topic, messages) => nodes.at(-1).api("POST", `/v1/topics/${topic}/messages`, { messages });
const finished = (topic, count, group = "default") =>
  eventually(async () => assert.equal((await nodes.at(-1).api("GET", `/v1/topics/${topic}`)).groups[group].finished, count));

function start(topic, handler, options) {
  const worker = new Worker(topic, handler, { onError() {}, ...options });
  workers.push(worker);
  worker.run();
  return worker;
}

before(async () => {
  const tarball = (await run("node", join(PACKAGE, "build.js"), process.env.STOCKRAFT, project)).stdout.trim();
  await run("npm", "install", "--offline", "--no-audit", "--no-fund", tarball);
  ({ Worker } = await import(file("installed.js", 'export * from "stockraft";')));

  nodes = await Promise.all([1, 2, 3].map((id) => Node.start(id, MARKET)));
  await nodes[0].run("cluster", "init", ...nodes.slice(1).flatMap(({ id, peer, admin }) => ["--member", `${id},eu-${id},${peer},${admin}`]));
  const { token } = await eventually(() => nodes[0].api("PUT", "/v1/settings/token.labels", { values: { scopes: "queue" } }));
  Object.assign(process.env, { STOCKRAFT_NODE: nodes.map(({ url }) => url).join(), STOCKRAFT_TOKEN: token });
});
after(() => {
  workers.forEach((worker) => worker.stop());
  return stop();
});

test("the manual's worker gets an order, and exits on SIGTERM", async (context) => {
  assert.equal(EXAMPLE.split("\n").length, 5);
  const worker = run("node", file("worker.js", EXAMPLE));
  context.after(() => worker.child.kill("SIGKILL"));
  await eventually(() => nodes[0].api("GET", "/v1/topics/orders.changed"));
  await eventually(() => order(nodes[0], "1001", { MUG: 2 }));
  await finished("orders.changed", 1, "labels");
  worker.child.kill("SIGTERM");
  assert.equal((await worker).stdout, "market 1001 open 2\n");
});

test("its bodies have the generated types", async () => {
  const misspelt = '// @ts-expect-error\nnew Worker("stock.changed", ({ body }) => body.skew);';
  const source = file("typed.ts", `${EXAMPLE}\n${misspelt}\nnew Worker("stock.changed", ({ body }) => body.sku.length);`);
  await run(join(PACKAGE, "node_modules/.bin/tsc"), "--noEmit", "--strict", "--skipDefaultLibCheck", "--module", "nodenext", source);
});

test("a worker waits for its topic, and a failed message is retried", async () => {
  const errors = [];
  start("flaky", ({ attempts }) => assert.ok(attempts > 1, "no paper"), { onError: (error) => errors.push(error) });
  await eventually(() => assert.ok(errors.some(({ status }) => status === 404)));
  await publish("flaky", [{ body: 1 }]);
  await finished("flaky", 1);
  assert.equal(errors.filter(({ message }) => message === "no paper").length, 1);
});

test("a stop waits for a handler that outlasts its lease, and leases no more", async () => {
  const steps = [];
  await publish("slow", [{ body: 1 }, { body: 2 }]);
  const worker = start("slow", async () => {
    steps.push("started");
    await sleep(8_000);
    steps.push("finished");
  }, { leaseSeconds: 6 });
  await eventually(() => assert.ok(steps.length > 0));
  await worker.stop();
  assert.deepEqual(steps, ["started", "finished"]);
  await finished("slow", 1);
});

test("a handler learns that its lease is lost", async () => {
  let reason;
  await publish("moved", [{ body: 1 }]);
  start("moved", async (_, signal) => {
    if (reason) return;
    await Promise.all([once(signal, "abort"), nodes[0].api("PUT", "/v1/topics/moved/groups/default", { from: "earliest" })]);
    reason = signal.reason;
  }, { leaseSeconds: 3 });
  await eventually(() => assert.match(reason.message, /lease of message .* has ended/));
});

test("wrong options fail instead of being retried", async () => {
  const create = (options) => new Worker("flaky", () => {}, { onError() {}, ...options });
  await assert.rejects(create({ token: TOKENS.guest }).run(), { status: 403 });
  assert.throws(() => create({ nodes: ["eu.example:8081"] }), TypeError);
  assert.throws(() => create({ concurrency: 0 }), RangeError);
});

test("each key stays complete and in order when the worker's node, the leader, is killed", async () => {
  const { leader } = await nodes[0].api("GET", "/cluster/status");
  nodes.unshift(...nodes.splice(leader - 1, 1));
  const messages = Array.from({ length: 60 }, (_, body) => ({ body, key: `${body % 4}` }));
  await publish("labels", messages);
  const seen = new Set();
  start("labels", async ({ body, attempts }) => {
    seen.add(body);
    if (body === 20 && attempts === 1) await nodes[0].kill();
  }, { nodes: nodes.map(({ url }) => url), concurrency: 4, leaseSeconds: 6 });
  await finished("labels", messages.length);
  const byKey = (bodies) => bodies.toSorted((a, b) => (a % 4) - (b % 4));
  assert.deepEqual(byKey([...seen]), byKey(messages.map(({ body }) => body)));
  assert.equal(nodes[0].process.signalCode, "SIGKILL");
});
