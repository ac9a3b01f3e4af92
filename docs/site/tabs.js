// @ts-check
/** Adds the buttons to the tabs that tabs.py writes, and remembers the reader's server and client language. */

/**
 * Returns the reader's choices, latest first. Tabs that lack the latest one show an earlier one.
 * @param {string} group @returns {string[]}
 */
function storedChoices(group) {
  try {
    return localStorage.getItem(`linkstead-tabs-${group}`)?.split(" ") ?? [];
  } catch {
    return [];
  }
}

/** @param {string} group @param {string[]} choices */
function storeChoices(group, choices) {
  try {
    localStorage.setItem(`linkstead-tabs-${group}`, choices.join(" "));
  } catch {
    // Without storage, the choice lasts for this page.
  }
}

/** @param {Element} box */
function tabsOf(box) {
  return [...box.querySelectorAll(".tab")];
}

/** @param {Element} tab */
function choicesOf(tab) {
  return tab.getAttribute("data-choices")?.split(" ") ?? [];
}

/** @param {Element} box @param {string[]} choices */
function showTab(box, choices) {
  const tabs = tabsOf(box);
  const chosen = choices.map((choice) => tabs.find((tab) => choicesOf(tab).includes(choice))).find(Boolean) ?? tabs[0];
  const buttons = box.querySelectorAll(".tab-buttons button");
  tabs.forEach((tab, index) => {
    tab.toggleAttribute("hidden", tab !== chosen);
    buttons[index].setAttribute("aria-pressed", String(tab === chosen));
  });
}

/** @param {string} group @param {Element} tab @param {Element} button */
function chooseTab(group, tab, button) {
  // A tab for two choices keeps the one that the reader has made before.
  const earlier = storedChoices(group);
  const kept = earlier.filter((choice) => choicesOf(tab).includes(choice));
  const choices = [...new Set([...kept, ...choicesOf(tab), ...earlier])];
  storeChoices(group, choices);

  // Tabs further up change their height, which must not move the button.
  const top = button.getBoundingClientRect().top;
  for (const box of document.querySelectorAll(`.tabs[data-group="${group}"]`)) showTab(box, choices);
  scrollBy(0, button.getBoundingClientRect().top - top);
}

/** @param {Element} box */
function addButtons(box) {
  const group = box.getAttribute("data-group") ?? "";
  const bar = document.createElement("div");
  bar.className = "tab-buttons";
  bar.setAttribute("role", "group");
  bar.setAttribute("aria-label", `${group} language`);
  for (const tab of tabsOf(box)) {
    const button = bar.appendChild(document.createElement("button"));
    button.textContent = tab.querySelector(".tab-label")?.textContent ?? "";
    button.addEventListener("click", () => chooseTab(group, tab, button));
  }
  box.prepend(bar);
  showTab(box, storedChoices(group));
}

/** Opens the tab with the heading that the address names, without changing the reader's choice. */
function revealTarget() {
  const target = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  const tab = target?.closest(".tab");
  if (!tab?.parentElement) return;

  showTab(tab.parentElement, choicesOf(tab));
  target?.scrollIntoView();
}

document.querySelectorAll(".tabs").forEach(addButtons);
revealTarget();
addEventListener("hashchange", revealTarget);
