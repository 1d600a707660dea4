// A generic channel that only sends webhooks, for orders that no simulated shop would take.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";

const SECRET = "market-0123456789abcdef";

/** The channel, for a node's config. */
export const MARKET = `
  [[channel]]
  name = "market"
  kind = "generic"
  secrets = ["${SECRET}"]
  verify = { scheme = "token", header = "X-Token" }`;

export async function deliver(node, type, data, time = new Date()) {
  const body = JSON.stringify({ type, id: randomUUID(), timestamp: time.toISOString(), data });
  const answer = await fetch(`${node.webhooks}/webhooks/market`, { method: "POST", headers: { "x-token": SECRET }, body });
  assert.ok(answer.ok, await answer.text());
}

/** Sends an order. `units` has its quantities by SKU. */
export function order(node, number, units, time) {
  const lines = Object.entries(units).map(([sku, quantity], id) => ({ id: `${id}`, sku, quantity }));
  return deliver(node, "order.created", { order: number, lines }, time);
}
