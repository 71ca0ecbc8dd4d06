// sidebar.js: the sidebar, the head of the channel, the menu for switching the person, and the theme.

function drawSidebar() {
  const channels = [...state.channels.values()].sort((a, b) => channelName(a).localeCompare(channelName(b)));
  const rooms = channels.filter((c) => c.kind !== "im");
  const people = channels.filter((c) => c.kind === "im" && !appOfDirectMessage(c));
  const focusedChannel = focusedElement()?.dataset.goto;
  replaceContent(
    $("side"),
    div("side-head only-narrow", el("strong", {}, state.boot.team.name), iconButton("close", "Close the list of channels", closeSidebar)),
    sidebarSection("Channels", rooms),
    people.length > 0 && sidebarSection("Direct messages", people),
    sidebarSection("Apps", channels.filter(appOfDirectMessage)),
    el("div", { class: "side-foot", "data-testid": "sockets" }, apps().map(connectionStatus)),
  );
  if (focusedChannel) find($("side"), `[data-goto="${CSS.escape(focusedChannel)}"]`)?.focus({ preventScroll: true });
}

/** @param {App} app */
const connectionStatus = ({ name, sockets }) =>
  div(
    "sockets",
    el("span", { class: `dot ${sockets ? "on" : "off"}`, "aria-hidden": "true" }),
    sockets ? `${name} is connected (${sockets} ${sockets === 1 ? "socket" : "sockets"})` : `${name} is not connected`,
  );

/** @param {string} title @param {Channel[]} channels */
const sidebarSection = (title, channels) =>
  el(
    "section",
    { class: "side-section" },
    el("h2", {}, title),
    el(
      "ul",
      {},
      channels.map((c) => el("li", {}, sidebarItem(c))),
    ),
  );

/** @param {Channel} channel */
function sidebarItem(channel) {
  const unread = state.unread.has(channel.id);
  const current = channel.id === state.channel;
  const name = channelName(channel);
  const words = [
    name,
    channel.kind === "private" && "private",
    channel.is_ext_shared && "shared with another organisation",
    channel.is_archived && "archived",
    unread && "unread",
  ]
    .filter(Boolean)
    .join(", ");
  const mark =
    channel.kind === "im" ? avatar(messageSender({ user: channel.im_user }), "tiny") : icon(channel.kind === "private" ? "lock" : "hash");
  return el(
    "button",
    {
      type: "button",
      class: `side-item${unread ? " unread" : ""}${channel.is_archived ? " archived" : ""}`,
      "aria-current": current ? "page" : null,
      "aria-label": words,
      "data-goto": channel.id,
      "data-channel": channel.id,
      "data-testid": "channel",
      onclick: () => openChannel(channel.id, { tab: appOfDirectMessage(channel)?.home_tab ? "home" : "messages" }),
    },
    mark,
    el("bdi", { class: "side-name" }, name),
    channel.is_ext_shared && icon("shared"),
    unread && el("span", { class: "unread-dot", "data-testid": "unread" }),
  );
}

function openSidebar() {
  document.body.classList.add("side-open");
  $("scrim").hidden = false;
  $("open-side").setAttribute("aria-expanded", "true");
  (find($("side"), "[aria-current]") ?? find($("side"), "button"))?.focus();
}

function closeSidebar() {
  if (!document.body.classList.contains("side-open")) return;
  document.body.classList.remove("side-open");
  $("scrim").hidden = true;
  $("open-side").setAttribute("aria-expanded", "false");
  $("open-side").focus();
}

function drawChannelHead() {
  const channel = state.channels.get(state.channel);
  if (!channel) return replaceContent($("channel-head"), el("h1", {}, "No channel"));
  const mark =
    channel.kind === "im" ? avatar(messageSender({ user: channel.im_user }), "small") : icon(channel.kind === "private" ? "lock" : "hash");
  replaceContent(
    $("channel-head"),
    mark,
    el("h1", { "data-testid": "channel-name" }, el("bdi", {}, channelName(channel))),
    channel.is_ext_shared && el("span", { class: "chip", title: "Shared with another organisation" }, icon("shared"), "shared"),
    channel.is_archived && span("chip", "archived"),
    channel.topic && el("span", { class: "topic soft", title: channel.topic }, channel.topic),
    span("spring"),
    channel.kind !== "im" && memberCount(channel),
  );
  drawTabs(channel);
}

/** @param {Channel} channel */
function memberCount(channel) {
  const count = channel.members?.length;
  return count ? span("soft small members", `${count} ${count === 1 ? "member" : "members"}`) : null;
}

/** @param {Channel} channel */
function drawTabs(channel) {
  const app = appOfDirectMessage(channel)?.home_tab;
  const home = Boolean(app) && state.tab === "home";
  $("tabs").hidden = !app;
  $("home").hidden = !home;
  for (const part of [$("log"), $("composer-area")]) part.hidden = home;
  $("new-pill").hidden = true;
  /** @param {string} id @param {string} name @param {string} panel */
  const tab = (id, name, panel) =>
    el(
      "button",
      {
        type: "button",
        role: "tab",
        id: `tab-${id}`,
        class: "tab",
        "aria-selected": String(state.tab === id),
        "aria-controls": panel,
        tabindex: state.tab === id ? "0" : "-1",
        "data-testid": `tab-${id}`,
        onclick: () => openChannel(state.channel, { tab: id }),
      },
      name,
    );
  replaceContent($("tabs"), app && [tab("home", "Home", "home"), tab("messages", "Messages", "log")]);
}

/** openPersonMenu lists the people as whom the page can show the workspace. */
function openPersonMenu() {
  const people = [...state.people.values()].filter((p) => !["bot", "deleted"].includes(p.kind) && p.id !== slackbotId);
  openMenu(
    $("person-switch"),
    people.map((p) => ({
      label: el("bdi", {}, personName(p)),
      description: [personKindLabels[p.kind], p.title].filter(Boolean).join(" · "),
      before: avatar(messageSender({ user: p.id }), "small"),
      checked: p.id === state.as,
      data: { "data-user": p.id },
      pick: () => switchPerson(p.id),
    })),
    "Who you are",
  );
}

function drawPersonSwitch() {
  const person = currentPerson();
  const button = $("person-switch");
  if (!person) return replaceContent(button, "Choose who you are");
  const role = (person.kind === "member" && person.title) || personKindLabels[person.kind];
  button.setAttribute("aria-label", `You are ${personName(person)}, ${role}. Switch person`);
  button.dataset.user = person.id;
  replaceContent(
    button,
    avatar(messageSender({ user: person.id }), "small"),
    span("person-words", el("bdi", { class: "strong" }, personName(person)), span("soft small", role)),
    icon("down"),
  );
}

/** @type {Record<string, string>} */
const themeLabels = { auto: "as the system has it", light: "light", dark: "dark" };

/** @param {string} theme */
function setTheme(theme) {
  state.theme = Object.hasOwn(themeLabels, theme) ? theme : "auto";
  document.documentElement.dataset.theme = state.theme;
  const label = `Theme: ${themeLabels[state.theme]}`;
  $("toggle-theme").setAttribute("aria-label", label);
  $("toggle-theme").title = label;
}
