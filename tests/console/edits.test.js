// Edits in a shop's admin. Without this page, an import there would need one decision for each product.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Node, Shop, eventually, inspect, mailServer, open, sees, stop } from "./world.js";

const mails = [];
const smtp = mailServer(mails);
after(() => stop().then(() => smtp.close()));

test("overwritten edits are not blamed on anybody, are accepted by selection, and appear in the digest", async () => {
  const [node, shop] = await Promise.all([Node.found(), Shop.start("woocommerce", "--items", "2", "--quantity", "20")]);
  const [page] = await Promise.all([open(node), shop.connect(node)]);
  shop.type("set SIM-001 15");
  shop.type("set SIM-002 12");
  await shop.shows({ "SIM-001": 15, "SIM-002": 12 });
  await node.api("POST", "/v1/channels/woocommerce/reconcile");
  await eventually(async () => assert.equal((await node.api("GET", "/v1/drifts")).items.length, 2));
  await page.goto("attention");
  await sees(page, "than its orders explain");
  assert.doesNotMatch(await page.locator("#kind-difference").innerText(), /edit/);
  await page.goto("channels/edits?channel=woocommerce");
  await page.getByLabel("Do you change stock").selectOption("accept");
  await page.getByRole("button", { name: "Save" }).click();
  await sees(page, "This applies to the next edits");
  await page.goto("channels/edits?channel=woocommerce");
  assert.equal(await page.getByLabel("Do you change stock").inputValue(), "accept");
  await sees(page, "20 → 12");
  await inspect(page, "edits");
  const accept = page.getByRole("button", { name: "Accept selected" });
  await page.getByLabel("Select SIM-002").check();
  await accept.click();
  await sees(page, "1 edit to decide");
  await shop.shows({ "SIM-001": 20, "SIM-002": 12 });
  await page.getByLabel("Select all").check();
  await accept.click();
  await sees(page, "No edit waits for a decision");
  await shop.shows({ "SIM-001": 15, "SIM-002": 12 });

  const [undone, kept] = (await node.api("GET", "/v1/changes")).items;
  await node.api("POST", `/v1/changes/${undone.id}/undo`);
  await new Promise((resolve) => smtp.listen(0, "127.0.0.1", resolve));
  const mail = { server: `127.0.0.1:${smtp.address().port}`, from: "stock@shop.example", to: "ann@shop.example" };
  await node.api("PUT", "/v1/settings/mail", { values: { ...mail, digest: "0 0 29 2 *", console_url: "https://stock.example" } });
  const line = `Edited in woocommerce: ${kept.summary}. To undo, open https://stock.example/console/changes/change?id=${kept.id}`;
  await eventually(() => assert.deepEqual(mails.join().replaceAll("=3D", "=").match(/Edited in .*/g), [line]));
});
