// Without these pages, a merchant could neither end a leaked pairing code nor free the units that it holds.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { after, test } from "node:test";
import { Node, inspect, open, sees, stop } from "./world.js";

after(stop);

test("an owner revokes a pairing code, and releases its hold", async () => {
  const node = await Node.found(`
    [[channel]]
    name = "woo"
    kind = "woocommerce"
    secrets = ["woo-0123456789abcdef"]`);
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "MUG", quantity: 5 }] });
  await node.api("POST", "/v1/listings", { listings: [{ sku: "MUG", channel: "woo", id: "11" }] });
  const { secret, urls } = await node.api("POST", "/v1/channels/woo/checkout/pairing");
  const hold = () => {
    const body = JSON.stringify({ type: "hold", at_ms: Date.now(), order: "7", lines: [{ listing: "11", quantity: 3 }] });
    const seconds = Math.floor(Date.now() / 1000);
    const code = createHmac("sha256", Buffer.from(secret.replace("whsec_", ""), "base64")).update(`1.${seconds}.${body}`).digest("base64");
    return fetch(urls[0], { method: "POST", headers: { "webhook-id": "1", "webhook-timestamp": seconds, "webhook-signature": `v1,${code}` }, body });
  };
  assert.equal((await (await hold()).json()).result, "held");

  const page = await open(node);
  await page.goto("people");
  await page.getByRole("link", { name: "All access" }).click();
  await sees(page, "Pairing code woo");
  await inspect(page, "access");
  await page.getByRole("row", { name: "Pairing code" }).getByRole("button", { name: "Revoke" }).click();
  await page.getByRole("button", { name: "Revoke it" }).click();
  await sees(page, "The access is revoked");
  assert.equal((await hold()).status, 401);

  await page.goto("orders");
  await page.getByRole("link", { name: "Checkout holds" }).click();
  await sees(page, "3 × MUG");
  await inspect(page, "checkout-holds");
  await page.getByRole("button", { name: "Release" }).click();
  await page.getByRole("button", { name: "Release the units" }).click();
  await sees(page, "No checkout holds units");
});
