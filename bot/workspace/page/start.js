// start.js: the page's start, its address, the open channel, and keys for the whole page.

/** formatAddress returns the address that opens the page in a state. Links and tests use it. */
function formatAddress({
  as = state.as,
  channel = state.channel,
  thread = state.thread,
  tab = state.tab,
  theme = state.theme,
  dev = devLog.shown,
} = {}) {
  return withQuery("/", {
    as,
    channel,
    thread,
    tab: tab === "home" ? "home" : "",
    theme: theme === "auto" ? "" : theme,
    dev: dev ? "1" : "",
    step: guide.step > 1 ? String(guide.step) : "",
  });
}

/** @param {{push?: boolean}} [options] */
function updateAddressBar({ push = false } = {}) {
  const address = formatAddress();
  if (address === location.pathname + location.search) return;
  history[push ? "pushState" : "replaceState"](null, "", address);
}

/**
 * openChannel opens a channel, a thread in it, or another tab of an app.
 * @param {string} id
 * @param {{tab?: string, push?: boolean, thread?: string, focus?: boolean}} [options]
 */
function openChannel(id, { tab = "messages", push = true, thread = "", focus = true } = {}) {
  const hasMoved = id !== state.channel || thread !== state.thread;
  Object.assign(state, { channel: id, tab: appOfDirectMessage(state.channels.get(id)) ? tab : "messages", thread });
  if (hasMoved) Object.assign(state, { replies: [], home: null });
  state.unread.delete(id);
  closeSidebar();
  updateAddressBar({ push });
  drawChannel(hasMoved);
  // The app can publish its Home tab within a millisecond after it was opened. Without a ready event stream the page
  // would miss this, so reloadShownContent opens the tab later.
  if (state.tab !== "home") loadHistory(id, { toEnd: true });
  else if (isStreamReady()) openHomeTab();
  if (thread) loadThread();
  if (focus) document.getElementById(state.tab === "home" ? "tab-home" : "composer-text")?.focus();
}

/** defaultChannelId is the channel that the page shows if the address names none. */
const defaultChannelId = () => {
  const channels = [...state.channels.values()];
  return (channels.find((c) => c.kind !== "im") ?? channels[0])?.id ?? "";
};

/** @param {boolean} hasMoved whether another channel or thread was open before */
function drawChannel(hasMoved) {
  drawSidebar();
  drawChannelHead();
  drawTitle();
  if (!hasMoved) return drawMessages();
  drawThreadPane();
  // The busy log is emptied first, so that screen readers do not read the messages of the new channel as news.
  $("log").setAttribute("aria-busy", "true");
  $("log").replaceChildren();
  drawMessages({ toEnd: true });
  $("log").removeAttribute("aria-busy");
  drawComposer();
}

function drawComposer() {
  const channel = state.channels.get(state.channel);
  const closed = channel && closedReason(channel);
  replaceContent(
    $("composer-area"),
    channel && !closed
      ? composer({ id: "composer-text", label: `Message ${channel.kind === "im" ? "" : "#"}${channelName(channel)}` })
      : div("composer soft", closed ?? ""),
  );
  drawOfflineNote();
}

function drawTitle() {
  const channel = state.channels.get(state.channel);
  const name = channel ? (channel.kind === "im" ? "" : "#") + channelName(channel) : "";
  document.title = exposeDirectionControls(`${state.unread.size ? "• " : ""}${name} · ${state.boot.team.name}`);
}

/** drawOfflineNote shows above the composer that the app is not connected. */
function drawOfflineNote() {
  const area = $("composer-area");
  area.querySelector(".offline-note")?.remove();
  if (mainApp() && !mainApp().sockets && area.firstElementChild)
    area.prepend(
      el(
        "div",
        { class: "offline-note", "data-testid": "offline-note" },
        icon("warning"),
        `${mainAppName()} has no open socket: commands and buttons will not reach it.`,
      ),
    );
}

/**
 * switchPerson shows the workspace as another person, and deletes everything that only the previous person could see.
 * @param {string} id
 */
async function switchPerson(id) {
  Object.assign(state, { as: id, thread: "", replies: [], home: null });
  for (const collection of [state.messages, state.notices, state.unread, state.surfaces, state.rawJSONShownFor]) collection.clear();
  modalStack.views = [];
  drawModal();
  await reloadWorkspace();
  announceStatus(`You are now ${personName(currentPerson() ?? { id })}`);
}

/** reloadWorkspace loads everything again for the current person. */
async function reloadWorkspace() {
  const boot = await fetchJSON(withQuery("/page/boot", { as: state.as }));
  if (boot.ok === false) return drawLoadError(boot);
  state.boot = boot;
  state.as = boot.me;
  state.people = new Map(boot.people.map((person) => [person.id, person]));
  state.channels = new Map(boot.channels.map((channel) => [channel.id, channel]));
  state.groups = new Map(boot.usergroups.map((group) => [group.id, group]));
  replaceContent($("team-name"), boot.team.name);
  drawPersonSwitch();
  drawGuide();
  const id = state.channels.has(state.channel) ? state.channel : defaultChannelId();
  state.messages.clear();
  const { tab, thread } = state;
  state.channel = "";
  openStream();
  openChannel(id, { tab, thread, push: false, focus: document.activeElement === document.body });
  if (devLog.shown) loadLog();
}

/** @param {Refusal} answer */
function drawLoadError(answer) {
  replaceContent(
    $("log"),
    div(
      "empty",
      el("h3", {}, "The workspace did not answer"),
      el("p", { class: "soft" }, describeError(answer.error), " ", answer.detail),
      el("button", { type: "button", class: "button primary", onclick: reloadWorkspace }, "Try again"),
    ),
  );
}

function readAddress() {
  const values = new URLSearchParams(location.search);
  /** @param {string} name */
  const get = (name) => values.get(name) ?? "";
  return {
    as: get("as"),
    channel: get("channel"),
    thread: get("thread"),
    tab: get("tab") || "messages",
    theme: get("theme") || "auto",
    dev: get("dev") === "1",
    step: Number(get("step")),
  };
}

/**
 * focusNextRegion moves the focus to the next part of the page, or to the previous one, as F6 does in desktop
 * programs.
 * @param {boolean} backwards
 */
function focusNextRegion(backwards) {
  const regions = findAll(document, "[data-region]").filter((r) => r.checkVisibility({ visibilityProperty: true }));
  const current = regions.findIndex((r) => r.contains(document.activeElement));
  const region = regions[(current + (backwards ? -1 : 1) + regions.length) % regions.length];
  (find(region, "textarea") ?? find(region, "[aria-current]") ?? region).focus();
}

/** @param {KeyboardEvent} event */
function handlePageKey(event) {
  if (event.key === "F6" && !document.querySelector("dialog[open]")) {
    event.preventDefault();
    focusNextRegion(event.shiftKey);
  } else if (event.key === "." && (event.ctrlKey || event.metaKey)) {
    event.preventDefault();
    toggleDevPanel();
  } else if (event.key === "Escape" && !event.defaultPrevented && !document.querySelector("dialog[open]")) closeNearestPanel(event.target);
}

/**
 * closeNearestPanel closes what Escape should close first: a menu, the sidebar, or the pane that has the focus.
 * @param {EventTarget | null} target
 */
function closeNearestPanel(target) {
  if (currentPopup) currentPopup.close();
  else if (document.body.classList.contains("side-open")) closeSidebar();
  else if (target instanceof Node && $("dev").contains(target)) toggleDevPanel(false);
  else if (target instanceof Node && $("thread").contains(target)) closeThread();
}

/** @param {KeyboardEvent} event */
function handleTabKey(event) {
  if (!["ArrowLeft", "ArrowRight"].includes(event.key)) return;
  openChannel(state.channel, { tab: state.tab === "home" ? "messages" : "home", focus: false });
  document.getElementById(`tab-${state.tab}`)?.focus();
}

function startPage() {
  const address = readAddress();
  Object.assign(state, {
    as: address.as,
    channel: address.channel,
    thread: address.thread,
    tab: address.tab,
    linkedTs: location.hash.slice(1),
  });
  guide.step = address.step;
  setTheme(address.theme);
  for (const button of findAll(document, "[data-icon]")) button.append(icon(button.dataset.icon ?? ""));
  $("open-side").addEventListener("click", openSidebar);
  $("scrim").addEventListener("click", closeSidebar);
  $("toggle-dev").addEventListener("click", () => toggleDevPanel());
  $("toggle-theme").addEventListener("click", () => {
    const names = Object.keys(themeLabels);
    setTheme(names[(names.indexOf(state.theme) + 1) % names.length]);
    updateAddressBar();
    announceStatus($("toggle-theme").title);
  });
  $("person-switch").addEventListener("click", openPersonMenu);
  $("tabs").addEventListener("keydown", handleTabKey);
  $("new-pill").addEventListener("click", () => {
    $("log").scrollTop = $("log").scrollHeight;
    $("new-pill").hidden = true;
  });
  $("log").addEventListener("scroll", () => {
    if (isLogAtEnd()) $("new-pill").hidden = true;
  });
  addMessageListKeys($("log"), "composer-text");
  document.addEventListener("keydown", handlePageKey);
  window.addEventListener("popstate", () => {
    const { channel, tab, thread } = readAddress();
    openChannel(channel, { tab, thread, push: false, focus: false });
  });
  if (address.dev) toggleDevPanel(true);
  reloadWorkspace();
}

document.addEventListener("DOMContentLoaded", startPage);
