// message_list.js: the messages of a channel or thread. An update changes only the messages that are different, so that
// focus, selection and screen readers keep their position.

const maxGroupingSeconds = 5 * 60; // a message within this time after the same person's previous one does not repeat the name

/**
 * A ListItem is a line of a list. It is drawn again if one of its parts is another object or value than before.
 * @typedef {{key: string, parts: unknown[], make: () => HTMLElement}} ListItem
 */

/**
 * messageListItems returns the messages with a heading for each day. Threads have no headings.
 * @param {Message[]} messages
 * @param {boolean} inThread
 */
function messageListItems(messages, inThread) {
  /** @type {ListItem[]} */
  const items = [];
  /** @type {Message | null} */
  let before = null;
  let day = "";
  for (const message of messages) {
    const date = dateFromTs(message.ts);
    const heading = dayHeading(date);
    if (!inThread && heading !== day) {
      items.push({
        key: `day-${startOfDay(date).getTime()}`,
        parts: [heading],
        make: () => el("div", { class: "day", role: "separator", "aria-label": heading }, el("span", {}, heading)),
      });
      before = null;
    }
    day = heading;
    const grouped = before !== null && isGroupedUnder(before, message);
    const raw = state.rawJSONShownFor.has(message.ts);
    items.push({
      key: `${message.ts}${message.ephemeral ? "-e" : ""}`,
      parts: [message, grouped, raw],
      make: () => messageNode(message, { grouped, inThread, raw }),
    });
    before = message;
  }
  return items;
}

/** @param {Message} before @param {Message} message */
const isGroupedUnder = (before, message) =>
  before.user === message.user &&
  before.username === message.username &&
  before.bot_id === message.bot_id &&
  !before.ephemeral &&
  !message.ephemeral &&
  !before.reply_count &&
  Number(message.ts) - Number(before.ts) < maxGroupingSeconds;

/**
 * itemsByNode has the item from which each node was drawn.
 * @type {WeakMap<Element, ListItem>}
 */
const itemsByNode = new WeakMap();

/**
 * reconcile updates the children of container to show items. It keeps the nodes of items that have not changed.
 * @param {Element} container
 * @param {ListItem[]} items
 */
function reconcile(container, items) {
  const nodesByKey = new Map([...container.children].map((node) => [itemsByNode.get(node)?.key, node]));
  let next = container.firstElementChild;
  for (const item of items) {
    let node = nodesByKey.get(item.key);
    nodesByKey.delete(item.key);
    const parts = node && itemsByNode.get(node)?.parts;
    if (!node || parts?.length !== item.parts.length || parts.some((part, i) => part !== item.parts[i])) {
      const fresh = item.make();
      itemsByNode.set(fresh, item);
      if (node) next = replaceKeepingFocus(node, fresh, next);
      node = fresh;
    }
    if (node === next) next = node.nextElementSibling;
    else container.insertBefore(node, next);
  }
  nodesByKey.forEach((node) => node.remove());
}

/**
 * replaceKeepingFocus replaces a node. If a control in the node had the focus, the same control in the new node gets
 * it, or else the new node itself. The result is the new value of next, the node after the last updated one.
 * @param {Element} node
 * @param {HTMLElement} fresh
 * @param {Element | null} next
 */
function replaceKeepingFocus(node, fresh, next) {
  const focused = node.contains(document.activeElement) ? document.activeElement : null;
  const control = focused?.closest("[data-action-id]");
  node.replaceWith(fresh);
  if (focused) {
    const name = (/** @type {string} */ attribute) => `[${attribute}="${CSS.escape(control?.getAttribute(attribute) ?? "")}"]`;
    const same = control && find(fresh, name("data-action-id") + name("data-block-id"));
    (same?.matches("button, a, input, textarea") ? same : (same?.querySelector("input") ?? fresh)).focus({ preventScroll: true });
  }
  return next === node ? fresh : next;
}

/** @param {Message} m */
const isInChannelList = (m) => !m.thread_ts || m.thread_ts === m.ts || m.subtype === "thread_broadcast";
/** @param {Message} a @param {Message} b */
const compareByTs = (a, b) => Number(a.ts) - Number(b.ts);

const isLogAtEnd = () => $("log").scrollHeight - $("log").scrollTop - $("log").clientHeight < 60;

/** @param {{toEnd?: boolean}} [options] */
function drawMessages({ toEnd = false } = {}) {
  const log = $("log");
  const atEnd = isLogAtEnd();
  const messages = [...(state.messages.get(state.channel) ?? []), ...(state.notices.get(state.channel) ?? [])]
    .filter(isInChannelList)
    .sort(compareByTs);
  const read = state.messages.has(state.channel);
  reconcile(
    log,
    messages.length ? messageListItems(messages, false) : [{ key: "empty", parts: [state.channel, read], make: emptyChannelNode }],
  );
  if (toEnd || atEnd) log.scrollTop = log.scrollHeight;
  else if (log.dataset.length !== String(messages.length)) $("new-pill").hidden = false;
  log.dataset.length = String(messages.length);
  focusLinkedMessage();
}

/** focusLinkedMessage shows the message that the address names after its #, and does this only once. */
function focusLinkedMessage() {
  const linked = state.linkedTs && find(document, `.log [data-ts="${CSS.escape(state.linkedTs)}"]`);
  if (!linked) return;
  state.linkedTs = "";
  linked.scrollIntoView({ block: "center" });
  linked.focus({ preventScroll: true });
}

function emptyChannelNode() {
  if (!state.messages.has(state.channel)) return div("empty soft", "Reading the messages …");
  const [command] = state.boot.commands;
  const channel = state.channels.get(state.channel);
  if (channel && closedReason(channel)) return div("empty", el("h3", {}, "Nothing here yet"));
  const hint = command
    ? ["Type ", el("code", {}, command.command), " below to begin. ", command.description]
    : "Write the first message below.";
  return div("empty", el("h3", {}, "Nothing here yet"), el("p", { class: "soft" }, hint));
}

const maxMessages = 500; // of one channel; the server stores more

/**
 * storeMessage inserts a message in the order of ts, or replaces the message with the same ts.
 * @param {Message[]} list
 * @param {Message} message
 */
function storeMessage(list, message) {
  const at = list.findIndex((m) => m.ts === message.ts);
  if (at >= 0) list[at] = message;
  else list.splice(list.findLastIndex((m) => Number(m.ts) < Number(message.ts)) + 1, 0, message);
  list.splice(0, list.length - maxMessages);
}

/** @param {string} channel @param {string} ts */
function dropMessage(channel, ts) {
  for (const messagesByChannel of [state.messages, state.notices])
    messagesByChannel.set(
      channel,
      (messagesByChannel.get(channel) ?? []).filter((m) => m.ts !== ts),
    );
  state.replies = state.replies.filter((m) => m.ts !== ts || m.channel !== channel);
  drawMessages();
  drawThreadMessages();
}

const maxNotices = 50;

/**
 * addNotice shows a message from Slackbot that only this person receives.
 * @param {string} channel
 * @param {string} text
 */
function addNotice(channel, text) {
  const notices = state.notices.get(channel) ?? [];
  notices.splice(0, notices.length - maxNotices);
  notices.push({ ts: (Date.now() / 1000).toFixed(6), channel, user: slackbotId, text, ephemeral: true, local: true });
  state.notices.set(channel, notices);
  if (channel === state.channel) drawMessages({ toEnd: true });
  if (channel !== state.channel || state.tab === "home" || document.querySelector("dialog[open]")) showToast(plainText(text));
}
