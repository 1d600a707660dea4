// The server renders every page. This script sends forms, and puts the answers into the open page.
//
// | in a template | effect |
// | --- | --- |
// | <form method="post"> | sent in the background, once. A refusal or an ended session leaves its input as it is |
// | <input type="file"> in it | the file is the body, and the other fields are the query |
// | id and data-live | the element is refreshed every 3 seconds, except for forms in which a person works |
// | data-auto on a field | a change sends its form. A GET form then refreshes the live elements, and sets the address |
// | data-preview in a form | the element is emptied when a field outside of it changes |
// | data-draft="NAME" on a form | its input outlasts a reload, until its action has succeeded |
// | data-keep="NAME" on such a form | the field with that name also outlasts the action |
// | data-scan="ID" on a field | Enter adds its text as a line to the textarea with that id |
// | data-picker on a field | it suggests products: see products.js |
// | data-times="ID" on a field | it gets the time at which each line of the textarea with that id was written |
// | data-all="ID" on a checkbox | it selects all rows of the form with that id |
// | data-start on a form | it is sent when the page opens, for a preview that takes long. It is not refreshed |
// | <time datetime> | written in the browser's zone and language |
"use strict";

const REFRESH_MS = 3000;
const TYPING_MS = 200;

const byId = (id) => document.getElementById(id);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];
// A field with the name "action" or "method" hides the form's property.
const isAction = (form) => form.getAttribute("method") === "post";

// Showing answers

function writeTimes(root) {
  const now = new Date();
  for (const element of all("time[datetime]", root)) {
    // A day alone would be read as midnight in UTC.
    const isDay = !element.dateTime.includes("T");
    const time = new Date(isDay ? `${element.dateTime}T12:00` : element.dateTime);
    const clock = isDay ? {} : { hour: "numeric", minute: "2-digit" };
    if (Number.isNaN(time.valueOf())) continue;
    const year = time.getFullYear() === now.getFullYear() ? undefined : "numeric";
    element.textContent = time.toLocaleString([], { year, month: "short", day: "numeric", ...clock });
    if (!isDay) element.title = time.toLocaleString([], { dateStyle: "medium", timeStyle: "long" });
  }
}

function parse(html) {
  const page = new DOMParser().parseFromString(html, "text/html");
  writeTimes(page);
  return page;
}

// A form keeps its hidden fields too, so that the server learns which numbers the person saw.
function isInUse(node, fresh) {
  if (node.matches?.(".pick > input")) return node.value === fresh.value;
  if (node.tagName !== "FORM") return false;
  const isTyping = node.contains(document.activeElement) && document.activeElement.matches("input, select, textarea");
  return isTyping || node.matches("[data-changed], [data-start], [aria-busy]");
}

function morph(old, fresh) {
  Idiomorph.morph(old, fresh, {
    callbacks: {
      beforeNodeMorphed: (node, fresh) => !isInUse(node, fresh),
      beforeNodeRemoved: (node) => !(node.id && node.querySelector("form[data-changed]")),
      beforeAttributeUpdated: (name) => name !== "open",
    },
  });
}

function replaceById(elements) {
  for (const fresh of elements) {
    const old = byId(fresh.id);
    if (old) morph(old, fresh);
  }
}

function say(text, isBad) {
  const message = document.createElement("div");
  message.className = isBad ? "message bad" : "message";
  message.appendChild(document.createElement("p")).textContent = text;
  byId("messages").replaceChildren(message);
}

function showPage(page, address) {
  const isSame = address === location.href.split("#")[0];
  byId("messages").replaceChildren(...page.getElementById("messages").children);
  document.title = page.title;
  if (isSame) {
    morph(byId("content"), page.getElementById("content"));
  } else {
    history.pushState(null, "", address);
    byId("content").replaceWith(page.getElementById("content"));
    byId("frame").replaceWith(page.getElementById("frame"));
    scrollTo(0, 0);
    prepare();
    (document.querySelector("#content [autofocus]") ?? byId("main")).focus({ preventScroll: true });
  }
  refreshSummary().catch(() => {});
}

// Refreshing

// A page that was read before an action or a search is older than the one that is shown.
let generation = 0;
// How far the server's clock is ahead, in milliseconds. Its answers name whole seconds.
let clockOffset = 0;

async function read(address) {
  const answer = await fetch(address, { headers: { "Console-Refresh": "1" }, signal: AbortSignal.timeout(20000) });
  clockOffset = Date.parse(answer.headers.get("Date")) + 1000 - Date.now() || 0;
  if (answer.status === 401) throw Object.assign(new Error(), { isSignedOut: true });
  const page = parse(await answer.text());
  // A proxy answers for a node that is down.
  if (!answer.ok && !page.getElementById("refusal")) throw new Error();
  return page;
}

async function refreshSummary() {
  replaceById(all("#attention-count, #alarm", await read("/console/attention/summary")));
}

async function refresh() {
  const began = generation;
  let fault = "";
  try {
    const page = document.querySelector("[data-live]") && (await read(location.href));
    if (page && began === generation) replaceById(all("[data-live]", page));
    await refreshSummary();
    fault = page?.querySelector("#refusal p")?.textContent ?? "";
  } catch (error) {
    if (error.isSignedOut) askToSignIn();
    fault = error.isSignedOut ? "Your session has ended." : "The server does not respond.";
  }
  const text = fault && `This page is no longer up to date. ${fault}`;
  if (byId("offline").textContent !== text) Object.assign(byId("offline"), { textContent: text, hidden: !text });
}

async function keepFresh(skipped = 0) {
  // New text would end a selection that a person is about to copy. One that is forgotten must not freeze the page.
  const isSelecting = skipped < 5 && !getSelection().isCollapsed && !document.activeElement.matches("input, textarea");
  if (!document.hidden && !isSelecting && !byId("sign-in").open) await refresh();
  setTimeout(keepFresh, REFRESH_MS, isSelecting ? skipped + 1 : 0);
}

// Signing in

// The action that an ended session has interrupted.
let resume = null;

function askToSignIn() {
  if (!byId("sign-in").open) byId("sign-in").showModal();
}

function askForCode(form) {
  if (!form.elements.code) form.querySelector(".refused").before(byId("code-field").content.cloneNode(true));
  form.elements.code.value = "";
  form.elements.code.focus();
}

async function signIn(form) {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const body = new URLSearchParams({ ...Object.fromEntries(new FormData(form)), zone, offset: -new Date().getTimezoneOffset() });
  const answer = await fetch(form.action, { method: "POST", body }).catch(() => null);
  const refusal = answer ? parse(await answer.text()).querySelector("p")?.textContent : "The server does not respond.";
  form.querySelector(".refused").textContent = refusal ?? "";
  if (answer?.headers.has("Console-Needs-Code")) askForCode(form);
  if (!answer?.ok) return;
  form.elements.code?.closest("label").remove();
  if (form.id === "join") return location.replace("/console/");
  if (form.id === "new-password") say("Your password is changed, and your other sessions have ended.");
  if (!byId("sign-in")) return location.reload();
  form.reset();
  byId("sign-in").close();
  resume?.();
  resume = null;
  refresh();
}

// Actions

// The key of each form's action. It stays until the input changes, so that a repetition counts once.
const keys = new WeakMap();
// The number of changes that a person has made to fields.
let inputs = 0;

function keyOf(form, content) {
  if (keys.get(form)?.content !== content) keys.set(form, { content, key: crypto.getRandomValues(new Uint32Array(4)).join("-") });
  return keys.get(form).key;
}

function post(form, button) {
  const entries = [...new FormData(form, button)];
  const file = entries.map(([, value]) => value).find((value) => value.name);
  const fields = new URLSearchParams(entries.filter(([, value]) => typeof value === "string"));
  const address = new URL(button?.getAttribute("formaction") ?? form.getAttribute("action"), location.href);
  const key = keyOf(form, [address, fields, file?.name, file?.lastModified].join("\n"));
  if (file) fields.forEach((value, name) => address.searchParams.append(name, value.slice(0, 1000)));
  // Only this kind of request reports the progress of an upload.
  const request = new XMLHttpRequest();
  request.open("POST", address);
  request.setRequestHeader("Idempotency-Key", key);
  if (file) {
    request.setRequestHeader("Console-File", encodeURIComponent(file.name));
    request.upload.onprogress = ({ loaded, total }) =>
      say(loaded < total ? `Sending ${file.name}: ${Math.floor((100 * loaded) / total)} %` : `Working on ${file.name} …`);
  }
  request.send(file ?? fields);
  return new Promise((resolve) => request.addEventListener("loadend", () => resolve(request)));
}

// The form whose refusal the message shows. The message's button acts for it.
let refusedForm = null;

async function act(form, button, isQuiet = false) {
  if (form.matches("[aria-busy]")) return;
  const messages = byId("messages");
  const origin = messages.contains(form) ? refusedForm : form;
  const changes = inputs;
  form.setAttribute("aria-busy", "true");
  if (!isQuiet && !messages.contains(form)) messages.replaceChildren();
  const slow = setTimeout(() => isQuiet || messages.children.length || say("Working …"), 600);
  // Only a scanner can add to a list that is being booked.
  const list = byId(form.querySelector("[data-scan]")?.dataset.scan) ?? {};
  const sent = list.value;
  list.readOnly = Boolean(button?.name);
  const answer = await post(form, button);
  list.readOnly = false;
  clearTimeout(slow);
  form.removeAttribute("aria-busy");
  generation += 1;
  if (!isQuiet) messages.replaceChildren();
  // Only an action whose outcome is unknown is repeated under its key.
  if (answer.status >= 200 && answer.status < 500 && answer.status !== 401) keys.delete(form);
  const page = parse(answer.responseText);
  if (answer.status === 401 && form.matches(".person")) {
    location.assign(answer.responseURL);
  } else if (answer.status === 401) {
    resume = () => act(form, button);
    askToSignIn();
  } else if (page.getElementById("content")) {
    const scanned = list.value?.slice(sent.length).trimStart();
    if (origin) forget(origin);
    refusedForm = null;
    if (scanned) keepScans(list, scanned, page);
    else showPage(page, answer.responseURL);
  } else if (answer.status === 200) {
    // A preview of earlier input must not stand above the button that books the present one.
    if (changes !== inputs && form.querySelector("[data-preview]")) return act(form, null);
    showParts([...page.body.children], button);
  } else if (page.querySelector(".message")) {
    refusedForm = origin;
    messages.replaceChildren(page.querySelector(".message"));
  } else {
    say("The server did not respond. Your input is kept: try again, and it counts once. If a file has changed, choose it again.", true);
  }
}

// The lines that were scanned during a booking begin the next list.
function keepScans(list, lines, page) {
  byId("messages").replaceChildren(...page.getElementById("messages").children);
  byId("messages").querySelector("p").append("\nThe lines that you scanned meanwhile are still on the list.");
  list.value = lines;
  list.dispatchEvent(new Event("input", { bubbles: true }));
  list.form.querySelector("[data-scan]").focus();
}

function showParts(parts, button) {
  for (const fresh of parts.filter((part) => byId(part.id))) Idiomorph.morph(byId(fresh.id), fresh, { ignoreActiveValue: true });
  if (button || document.activeElement.type === "file") byId(parts[0]?.id)?.scrollIntoView({ block: "nearest" });
}

// Input

const draftKey = (form) => `draft:${form.dataset.draft}`;
const draftFields = (form) => all("input[name], select[name], textarea[name]", form).filter((field) =>
  !["hidden", "password", "file", "checkbox", "radio"].includes(field.type));

function forget(form) {
  if (form.dataset.draft) localStorage.removeItem(draftKey(form));
  if (form.contains(document.activeElement) && document.activeElement.matches("input, select, textarea")) document.activeElement.blur();
  delete form.dataset.changed;
  const kept = form.dataset.keep && form.elements[form.dataset.keep];
  const value = kept?.value;
  form.reset();
  if (kept) {
    kept.value = value;
    saveDraft(form);
  }
  all("[data-preview]", form).forEach((preview) => preview.replaceChildren());
}

function restoreDrafts() {
  for (const form of all("form[data-draft]")) {
    const draft = JSON.parse(localStorage.getItem(draftKey(form)) ?? "{}");
    for (const field of draftFields(form).filter((field) => field.name in draft)) {
      field.value = draft[field.name];
      form.dataset.changed = "";
    }
  }
}

function prepare() {
  restoreDrafts();
  all("form[data-start]").forEach((form) => act(form, null, true));
  document.querySelector("[type=search][autofocus]")?.select();
}

// The text of a list before the input that is being handled.
let formerList = "";

// An unchanged line keeps its time. The server's clock counts, since it has the times of shipments and receipts.
function noteLineTimes(list) {
  for (const field of all(`[data-times="${list.id}"]`)) {
    const times = field.value.split(",");
    const known = new Map();
    for (const [n, line] of [...formerList.split("\n").entries()].reverse()) {
      if (!known.has(line)) known.set(line, []);
      known.get(line).push(times[n]);
    }
    const now = Math.round(Date.now() + clockOffset);
    field.value = list.value.split("\n").map((line) => known.get(line)?.pop() || now).join();
  }
  formerList = list.value;
}

function saveDraft(form) {
  try {
    localStorage.setItem(draftKey(form), JSON.stringify(Object.fromEntries(draftFields(form).map((field) => [field.name, field.value]))));
  } catch {
    say("This browser cannot keep so much input. Do not reload the page before you have applied it.", true);
  }
}

function addScan(field) {
  const list = byId(field.dataset.scan);
  if (!field.value.trim()) return;
  formerList = list.value;
  list.value += `${/(^|\n)$/.test(list.value) ? "" : "\n"}${field.value.trim()}\n`;
  field.value = "";
  list.scrollTop = list.scrollHeight;
  list.dispatchEvent(new Event("input", { bubbles: true }));
}

let typing;

function sendByItself(form) {
  if (isAction(form)) {
    if (form.matches("[aria-busy]")) typing = setTimeout(sendByItself, TYPING_MS, form);
    else if (form.checkValidity()) act(form, null);
    return;
  }
  const address = new URL(form.getAttribute("action") ?? "", location.href);
  address.search = new URLSearchParams([...new FormData(form)].filter(([, value]) => value));
  history.replaceState(null, "", address);
  generation += 1;
  refresh();
}

document.addEventListener("input", ({ target }) => {
  if (target.dataset.all) all(`[form="${target.dataset.all}"]`).forEach((box) => (box.checked = target.checked));
  const form = target.form;
  if (!form || "signIn" in form.dataset) return;
  inputs += 1;
  // The button of a message would act on the earlier input.
  if (form === refusedForm) document.querySelector("#messages .bad form")?.remove();
  if (isAction(form)) form.dataset.changed = "";
  if (target.tagName === "TEXTAREA") noteLineTimes(target);
  if (form.dataset.draft) saveDraft(form);
  for (const preview of all("[data-preview]", form)) {
    if (!preview.contains(target)) preview.replaceChildren();
    // The button must not book a choice before its preview has come.
    else if ("auto" in target.dataset) preview.querySelector("button")?.remove();
  }
  clearTimeout(typing);
  if ("auto" in target.dataset) typing = setTimeout(sendByItself, TYPING_MS, form);
});

// A list that is overwritten as a whole is a new count.
document.addEventListener("beforeinput", ({ target: list }) => {
  if (list.tagName === "TEXTAREA") formerList = list.selectionEnd - list.selectionStart < list.value.trimEnd().length ? list.value : "";
});

document.addEventListener("submit", (event) => {
  const form = event.target;
  all("[data-scan]", form).forEach(addScan);
  clearTimeout(typing);
  const search = form.querySelector("[type=search][data-auto]");
  if (!isAction(form) && !search) return;
  event.preventDefault();
  if ("signIn" in form.dataset) signIn(form);
  else if (isAction(form)) act(form, event.submitter);
  else sendByItself(form);
  // A scanner ends with Enter. Its next code replaces this one.
  search?.select();
});

document.addEventListener("keydown", (event) => {
  const field = event.target;
  if (event.key === "Enter" && field.dataset?.scan) {
    event.preventDefault();
    addScan(field);
  } else if (event.key === "Escape" && field.form?.matches(".cell")) {
    forget(field.form);
  } else if (event.key === "/" && !field.matches("input, select, textarea") && document.querySelector("[type=search]")) {
    event.preventDefault();
    document.querySelector("[type=search]").select();
  }
});

document.addEventListener("focusin", ({ target }) => target.matches(".cell > input, .grid input, input[readonly]") && target.select());
document.addEventListener("click", ({ target }) => target.id === "menu" && (target.ariaExpanded = target.ariaExpanded !== "true"));
document.addEventListener("click", ({ target }) => target.closest("[data-dismiss]")?.closest(".message").remove());

// The start

// A link may carry a token or an invitation. Browsers do not send this part of an address to any server.
const linked = new URLSearchParams(location.hash.slice(1));
const linkedToken = linked.get("token");
if (linkedToken) history.replaceState(null, "", location.pathname + location.search);
if (byId("content")) {
  // An address that this script has set has no page of its own in the browser's history.
  addEventListener("popstate", () => location.hash || location.reload());
  writeTimes(document);
  prepare();
  refreshSummary().catch(() => {});
  setTimeout(keepFresh, REFRESH_MS);
} else if (byId("join")) {
  const fields = byId("join").elements;
  fields.invitation.value = linked.get("invitation");
  Object.assign(fields.name, { value: linked.get("name"), readOnly: linked.has("name") });
  if (linked.has("name")) fields.new_password.focus();
  addEventListener("hashchange", () => location.reload());
} else if (linkedToken) {
  byId("by-token").parentElement.open = true;
  byId("by-token").token.value = linkedToken;
  signIn(byId("by-token"));
}
