// The protection of a checkout. Without this page, a merchant would need the command line for the plugin and its code.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import { Node, inspect, open, sees, stop } from "./world.js";

after(stop);

test("a shop gets the plugin, is paired, and shows as protected", async () => {
  const node = await Node.found(`
    [[channel]]
    name = "woo"
    kind = "woocommerce"
    secrets = ["woo-0123456789abcdef"]`);
  const page = await open(node);
  await page.goto("channels/channel?channel=woo");
  await sees(page, "Checkout not protected");
  await page.getByRole("link", { name: "Checkout protection" }).click();
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name: "Download the plugin" }).click()]);
  assert.ok(readFileSync(await download.path()).includes("stockraft/stockraft.php"));
  await page.getByRole("button", { name: "Show the pairing code" }).click();
  const { secret, urls } = JSON.parse(atob(await page.getByLabel("Pairing code").inputValue()));
  await sees(page, "only for a shop on the same computer");
  await inspect(page, "checkout");

  const [body, seconds] = [JSON.stringify({ type: "status", at_ms: Date.now(), unchecked: 2 }), Math.floor(Date.now() / 1000)];
  const code = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64")).update(`1.${seconds}.${body}`).digest("base64");
  const headers = { "webhook-id": "1", "webhook-timestamp": seconds, "webhook-signature": `v1,${code}` };
  assert.equal((await fetch(urls[0], { method: "POST", headers, body })).status, 200);
  await sees(page, "checkout protected");
  await sees(page, "of the plugin is available");
  await page.goto("channels");
  await sees(page, "plugin update available");
  await sees(page, "checkout protected");
  await page.getByRole("link", { name: "woo", exact: true }).click();
  await sees(page, "without a stock check");
});
