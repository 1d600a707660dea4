// Without this page, only the command line could disconnect a shop and settle its orders.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { MARKET, deliver, order } from "./sender.js";
import { Node, eventually, inspect, open, sees, stop } from "./world.js";

after(stop);

test("a shop is disconnected, and its open order is closed", async () => {
  const node = await Node.found(MARKET);
  await node.api("POST", "/v1/movements", { movements: [{ id: "1", kind: "receipt", sku: "LAMP", quantity: 5 }] });
  await deliver(node, "order.created", { order: "1000", lines: [{ id: "0", listing: "9", quantity: 1 }] });
  await order(node, "1001", { LAMP: 3 });
  const page = await open(node);
  await eventually(async () => assert.equal((await node.api("GET", "/v1/stock/LAMP")).committed, 3));
  await page.goto("channels/channel?channel=market");
  await page.getByRole("link", { name: "Disconnect" }).click();
  await sees(page, "3 units of");
  await sees(page, /#1000: 1 unit (?!of)/);
  assert.ok(await page.getByLabel("Leave its quantities").isChecked());
  await inspect(page, "disconnect");
  await page.getByLabel("Close them as shipped").check();
  await page.getByRole("button", { name: "Disconnect" }).click();
  await sees(page, "market is disconnected, and keeps its quantities.");
  const { on_hand, committed } = await node.api("GET", "/v1/stock/LAMP");
  assert.deepEqual([on_hand, committed], [2, 0]);
});
