// Promise: an owner chooses a safe password, adds a second step, and still gets in after losing their phone.
import { createHmac } from "node:crypto";
import { after, before } from "node:test";
import { Node, browse, field, fill, follow, inspect, page, people, press, sees, stop, task } from "./world.js";

const PASSWORD = "correct horse ";
let node, recoveryCodes, usedCode;

before(async () => {
  node = await Node.firstStart();
  people.Ann = await browse(node);
});
after(stop);

/** The code that an authenticator app shows now. */
function appCode(secret) {
  const bits = [...secret].map((letter) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter).toString(2).padStart(5, "0"));
  const key = Buffer.from(bits.join("").match(/.{8}/g).map((byte) => parseInt(byte, 2)));
  const step = Buffer.alloc(8);
  step.writeBigUInt64BE(BigInt(Date.now()) / 30000n);
  const hash = createHmac("sha1", key).update(step).digest();
  return String((hash.readUInt32BE(hash[19] & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}

task("Ann", "choose a safe password", async () => {
  await page.goto(node.ownerLink);
  for (const [password, outcome] of [["1234567890", "too easy to guess"], [PASSWORD, "Ann Sign out"]]) {
    await fill({ "Your name": "Ann", "New password": password });
    await press("Save and sign in");
    await sees(page, outcome);
  }
});

task("Ann", "turn on two-step sign-in", async () => {
  await follow(/^Ann$/);
  await press("Set up an authenticator app");
  const secret = await field("Setup key").inputValue();
  await inspect(page, "totp");
  usedCode = appCode(secret);
  await fill({ "Code from the app": usedCode, "Confirm your password": PASSWORD });
  await press("Turn on");
  await sees(page, "Save your recovery codes");
  recoveryCodes = (await page.locator("#totp pre").textContent()).split("\n");
  await press("Sign out");
  await sees(page, "Forgot your password?");
});

task("Ann", "sign in without the phone", async () => {
  await fill({ "Your name": "Ann", Password: PASSWORD });
  await press("Sign in");
  for (const [code, outcome] of [[usedCode, "was already used"], [recoveryCodes[0], "Ann Sign out"]]) {
    await fill({ "One-time code": code });
    await press("Sign in");
    await sees(page, outcome);
  }
});

task("Ann", "remove the lost phone", async () => {
  await follow(/^Ann$/);
  await sees(page, "Recovery codes left: 9");
  await fill({ "Confirm your password": PASSWORD });
  await press("Turn off");
  await sees(page, "Two-step sign-in is off");
});
