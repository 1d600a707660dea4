// Usage: node build.js BINARY FOLDER
// Writes the package's tarball to the folder, and prints its path. The version and the types come from the binary.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import generateTypes, { astToString } from "openapi-typescript";

const START_MS_MAX = 60_000;

async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** Reads the OpenAPI document from a temporary node. */
async function readDocument(binary) {
  const [admin, webhooks, peer] = await freePorts(3);
  const cwd = mkdtempSync(join(tmpdir(), "stockraft-openapi-"));
  const args = ["serve", "--stop-with-stdin", "--admin-port", admin, "--public-port", webhooks, "--peer-port", peer];
  const node = spawn(binary, args, { cwd, stdio: ["pipe", "ignore", "pipe"], timeout: START_MS_MAX, killSignal: "SIGKILL" });
  const log = node.stderr.toArray();
  try {
    while (node.exitCode === null && node.signalCode === null) {
      const response = await fetch(`http://127.0.0.1:${admin}/openapi.json`).catch(() => undefined);
      if (response?.ok) return await response.json();
      await sleep(100);
    }
    throw new Error(`${binary} served no OpenAPI document:\n${Buffer.concat(await log)}`);
  } finally {
    node.kill("SIGKILL");
    await log;
    rmSync(cwd, { recursive: true });
  }
}

const output = (program, ...args) => execFileSync(program, args, { encoding: "utf8" }).trim();
const [binary, folder] = process.argv.slice(2).map((path) => resolve(path));
if (!folder) throw new Error("usage: node build.js BINARY FOLDER");
const version = output(binary, "--version").split(" ")[1];

process.chdir(import.meta.dirname);
rmSync("dist", { recursive: true, force: true });
for (const path of ["dist", folder]) mkdirSync(path, { recursive: true });
// A field with a default stays optional in requests.
const types = await generateTypes(await readDocument(binary), { defaultNonNullable: false });
writeFileSync("dist/schema.d.ts", astToString(types));
execFileSync("node_modules/.bin/tsc", { stdio: "inherit" });
const manifest = { ...JSON.parse(readFileSync("package.json", "utf8")), version, devDependencies: undefined };
writeFileSync("dist/package.json", JSON.stringify(manifest, null, 2));
copyFileSync("../../LICENSE", "dist/LICENSE");
console.log(join(folder, output("npm", "pack", "./dist", "--silent", "--pack-destination", folder)));
