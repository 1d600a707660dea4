// The tally of a scanned list, and the camera as a scanner.
//
// The textarea is the only record, and the browser keeps it as a draft. This script only asks what its lines mean, so a lost
// connection delays names and loses no scan.
(() => {
  /** @typedef {{ skus: string[], name: string | null, units: number }} Meaning */
  /** @typedef {{ line: string, label: string, tone: string, units: number }} Row */

  const RETRY_MS = 1000;
  const FRAME_MS = 150;
  /** How long a barcode must be out of view before it counts again. */
  const RESCAN_MS = 1000;
  const ROWS_MAX = 50;
  /** The characters of the lines in one request. */
  const QUERY_MAX = 1000;

  const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
  const textarea = () => /** @type {HTMLTextAreaElement} */ (element("list"));
  const Detector = /** @type {any} */ (window).BarcodeDetector;

  /** @type {Map<string, Meaning>} */
  const meanings = new Map();
  let isAsking = false;
  let isOffline = false;

  /** The lines of the list, newest first. A pasted table has none: a comma alone may also precede a quantity. */
  function lines() {
    const all = textarea().value.split("\n").filter((line) => line.trim() && line.length < QUERY_MAX);
    return /[\t;]|,(?!\s*\d+\s*$)/.test(all[0] ?? "") ? [] : all.reverse();
  }

  /** One row for each product, and for each line without one. */
  function tally() {
    /** @type {Map<string, Row>} */
    const rows = new Map();
    for (const line of lines()) {
      const meaning = meanings.get(line);
      const [sku, other] = meaning?.skus ?? [];
      let row = { line, label: isOffline ? `${line}: kept until the connection is back` : line, tone: isOffline ? "warn" : "", units: 0 };
      if (other) row = { ...row, label: `${line}: ${sku} and ${other} both have this barcode`, tone: "bad" };
      else if (sku) row = { ...row, label: meaning?.name && meaning.name !== sku ? `${meaning.name} (${sku})` : sku, tone: "good" };
      else if (meaning) row = { ...row, label: `Unknown: ${line}`, tone: "bad" };
      row = rows.get(row.label) ?? row;
      row.units += sku && meaning ? meaning.units : 1;
      rows.set(row.label, row);
    }
    return [...rows.values()];
  }

  const make = (/** @type {string} */ tag, /** @type {object} */ properties) => Object.assign(document.createElement(tag), properties);
  const cells = (/** @type {Row} */ row) => [make("bdi", { textContent: row.label }), make("strong", { textContent: row.units })];

  function draw() {
    if (!element("tally")) return;
    const rows = tally();
    // A wrong line stays in sight, however many scans follow it.
    const shown = [...rows.filter((row) => row.tone === "bad"), ...rows.filter((row) => row.tone !== "bad")].slice(0, ROWS_MAX);
    const drawn = JSON.stringify([rows[0], shown]);
    if (element("tally").dataset.drawn === drawn) return;
    element("tally").dataset.drawn = drawn;
    element("camera").hidden = !(Detector && navigator.mediaDevices);
    element("last-scan").className = rows[0] ? `note ${rows[0].tone}` : "";
    element("last-scan").replaceChildren(...(rows[0] ? cells(rows[0]) : []));
    element("tally").replaceChildren(...shown.map((row) => {
      const item = make("li", { className: row.tone });
      item.append(...cells(row), make("button", { type: "button", className: "quiet", textContent: "Take back", onclick: () => takeBack(row.line) }));
      return item;
    }));
  }

  /** Removes the last of these lines, as typing would. */
  function takeBack(/** @type {string} */ line) {
    const list = textarea();
    const all = list.value.split("\n");
    if (list.readOnly || !all.includes(line)) return;
    list.setSelectionRange(0, 0);
    list.dispatchEvent(new Event("beforeinput", { bubbles: true }));
    list.value = all.toSpliced(all.lastIndexOf(line), 1).join("\n");
    list.dispatchEvent(new Event("input", { bubbles: true }));
    element("scan").focus();
  }

  /** A person who scans does not look at the screen. */
  function buzz() {
    navigator.vibrate?.(300);
    const audio = new AudioContext();
    const tone = new OscillatorNode(audio, { frequency: 220 });
    tone.connect(audio.destination);
    tone.onended = () => audio.close();
    tone.start();
    tone.stop(0.3);
  }

  async function update() {
    draw();
    if (isAsking || !element("tally")) return;
    const present = new Set(lines());
    for (const line of meanings.keys()) if (!present.has(line)) meanings.delete(line);
    let length = 0;
    const asked = [...present].filter((line) => !meanings.has(line) && (length += line.length + 1) <= QUERY_MAX);
    if (!asked.length) return;
    isAsking = true;
    const address = `/console/count/scans?${new URLSearchParams({ lines: asked.join("\n") })}`;
    /** @type {{ items: Meaning[] } | null} */
    const answer = await fetch(address, { signal: AbortSignal.timeout(10000) }).then((response) => response.json()).catch(() => null);
    [isAsking, isOffline] = [false, !answer];
    if (!answer) return draw();
    asked.forEach((line, n) => meanings.set(line, answer.items[n]));
    if (document.activeElement !== textarea() && answer.items.some(({ skus }) => skus.length !== 1)) buzz();
    update();
  }

  /** Types each barcode that comes into view, until the button is pressed again. */
  async function film(/** @type {HTMLElement} */ button) {
    const video = /** @type {HTMLVideoElement} */ (element("viewfinder"));
    /** @type {Map<string, number>} */
    const seenAt = new Map();
    let stream;
    try {
      video.hidden = false;
      video.srcObject = stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment" } });
      await video.play();
      const detector = new Detector();
      // Frames are counted, not time: a slow or sleeping phone must not count a barcode twice.
      for (let time = 0; button.isConnected && button.ariaPressed === "true"; time += FRAME_MS) {
        for (const { rawValue } of await detector.detect(video)) {
          if (time - (seenAt.get(rawValue) ?? -Infinity) > RESCAN_MS) {
            Object.assign(element("scan"), { value: rawValue }).dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }));
          }
          seenAt.set(rawValue, time);
        }
        await new Promise((resolve) => setTimeout(resolve, FRAME_MS));
      }
    } catch {
      Object.assign(element("last-scan") ?? {}, { className: "note bad", textContent: "The camera cannot be used. Allow it for this site." });
    }
    stream?.getTracks().forEach((track) => track.stop());
    [video.hidden, button.ariaPressed] = [true, "false"];
  }

  document.addEventListener("click", ({ target }) => {
    const button = element("camera");
    if (target !== button) return;
    button.ariaPressed = String(button.ariaPressed !== "true");
    if (element("viewfinder").hidden) film(button);
  });
  document.addEventListener("input", ({ target }) => {
    if (target !== textarea()) return;
    // The barcode may have been given to a product since.
    const [newest] = lines();
    if (meanings.get(newest)?.skus.length !== 1) meanings.delete(newest);
    update();
  });
  setInterval(update, RETRY_MS);
  update();
})();
