// The product picker, and the totals and variant groups of the stock list. This script uses the helpers of console.js.
//
// A field with data-picker suggests products by name, SKU or barcode, and a choice enters the SKU. No suggestion is selected at
// first, so a scanner's Enter keeps its own code.
(() => {
  // The picker

  // The field and the timer of the latest search. A response to any other is dropped.
  let search = null;

  function close() {
    clearTimeout(search?.timer);
    for (const name of ["aria-controls", "aria-activedescendant"]) search?.field.removeAttribute(name);
    byId("picker")?.remove();
    search = null;
  }

  async function suggest() {
    const [began, { field }] = [search, search];
    const text = field.value.trim();
    const page = await read(`/console/stock/picker?${new URLSearchParams({ search: text })}`).catch(() => null);
    const list = page?.getElementById("picker");
    if (began !== search || field !== document.activeElement || field.value.trim() !== text || !list?.children.length) return;
    if ([...list.children].some(({ dataset }) => dataset.sku === text || (field.dataset.scan && dataset.barcode === text))) return;
    // A table that scrolls would clip the list, and a refresh would remove it.
    byId("main").append(list);
    const { left, bottom } = field.getBoundingClientRect();
    list.style.left = `${scrollX + Math.max(0, Math.min(left, document.documentElement.clientWidth - list.offsetWidth - 8))}px`;
    list.style.top = `${scrollY + bottom + 4}px`;
    field.setAttribute("aria-autocomplete", "list");
    field.setAttribute("aria-controls", list.id);
  }

  function choose(option) {
    const { field } = search;
    field.value = option.dataset.sku;
    if (field.dataset.scan) addScan(field);
    else field.dispatchEvent(new Event("input", { bubbles: true }));
    close();
  }

  document.addEventListener("input", ({ target: field }) => {
    close();
    const isOrderNumber = field.type === "search" && /^#|^\d+$/.test(field.value);
    if ("picker" in field.dataset && field.value.trim() && !isOrderNumber) search = { field, timer: setTimeout(suggest, TYPING_MS) };
  });

  document.addEventListener("keydown", (event) => {
    if (!search || event.isComposing) return;
    const options = all("#picker > li");
    const index = options.findIndex((option) => option.ariaSelected === "true");
    if (options.length && ["ArrowDown", "ArrowUp"].includes(event.key)) {
      event.preventDefault();
      const next = options.at(event.key === "ArrowDown" ? (index + 1) % options.length : Math.max(index, 0) - 1);
      options.forEach((option) => (option.ariaSelected = option === next));
      search.field.setAttribute("aria-activedescendant", next.id);
      next.scrollIntoView({ block: "nearest" });
    } else if (event.key === "Enter" && index >= 0) {
      event.preventDefault();
      choose(options[index]);
    } else if (["Enter", "Escape"].includes(event.key)) {
      close();
    }
  }, { capture: true });

  // The field keeps the focus during a click on a suggestion.
  document.addEventListener("mousedown", (event) => event.target.closest("#picker") && event.preventDefault());
  document.addEventListener("click", ({ target }) => target.closest("#picker > li") && choose(target.closest("li")));
  document.addEventListener("focusout", close);
  // A turned phone moves the field. A keyboard that opens changes only the height.
  let width = innerWidth;
  addEventListener("resize", () => {
    if (width !== innerWidth) close();
    width = innerWidth;
  });

  // The stock list

  // The value of a group's checkbox is the number of its variants, which follow it.
  document.addEventListener("input", ({ target }) => {
    const boxes = all("#stock tbody .pick > input");
    for (const [index, box] of boxes.entries()) {
      if (!box.closest(".group")) continue;
      const variants = boxes.slice(index + 1, index + 1 + Number(box.value));
      if (box === target) variants.forEach((variant) => (variant.checked = box.checked));
      else box.checked = variants.every((variant) => variant.checked);
    }
  });

  // The totals need a pass over all products. So they are read only after a search, an action or a change of the list, or at this age.
  const TOTALS_AGE_MS = 60000;
  async function keepTotals(last = {}) {
    const list = byId("stock")?.textContent;
    const isDue = last.generation !== generation || last.list !== list || performance.now() > last.due;
    if (isDue && byId("totals") && !document.hidden && !byId("sign-in").open) {
      Object.assign(last, { generation, list });
      const page = await read(`/console/stock/totals${location.search}`).catch(() => null);
      const text = page?.getElementById("totals")?.textContent ?? "";
      byId("totals")?.replaceChildren(text);
      last.due = performance.now() + (text ? TOTALS_AGE_MS : REFRESH_MS);
    }
    setTimeout(keepTotals, TYPING_MS, last);
  }
  keepTotals();
})();
