// messages.js: a message with its author, time, content and actions.

/**
 * messageNode draws a message. A grouped message repeats neither the name nor the picture.
 * @param {Message} message
 * @param {{grouped: boolean, inThread: boolean, raw: boolean}} options
 */
function messageNode(message, { grouped, inThread, raw }) {
  const sender = messageSender(message);
  const date = dateFromTs(message.ts);
  const surface = newFormState(`${inThread ? "t" : "m"}/${message.channel}/${message.ts}`, {
    channel: message.channel,
    message_ts: message.ts,
  });
  return el(
    "article",
    {
      class: `message${grouped ? " grouped" : ""}${message.ephemeral ? " ephemeral" : ""}`,
      tabindex: "-1",
      "data-testid": "message",
      "data-ts": message.ts,
      "data-channel": message.channel,
      "data-user": message.user,
      "data-ephemeral": message.ephemeral ? "true" : null,
      "aria-label": `${sender.name}, ${formatTime(date)}${message.ephemeral ? ", only visible to you" : ""}`,
    },
    message.ephemeral && div("only-you", icon("eye"), "Only visible to you"),
    div(
      "message-side",
      grouped
        ? el("time", { class: "hover-time", datetime: date.toISOString(), title: formatFullTime(date) }, formatTime(date))
        : avatar(sender),
    ),
    div(
      "message-main",
      !grouped && messageHead(sender, date),
      messageBodyOrRaw(message, surface),
      raw && jsonBox(message, "Raw JSON"),
      !inThread && threadBar(message),
    ),
    messageTools(message, inThread),
  );
}

/** @param {Sender} sender @param {Date} date */
const messageHead = (sender, date) =>
  el(
    "div",
    { class: "message-head" },
    el("bdi", { class: "sender", title: sender.person ? personTitle(sender.person) : sender.id }, sender.name),
    sender.bot && span("chip", "app"),
    sender.person && !["member", "bot"].includes(sender.person.kind) && span("chip", personKindLabels[sender.person.kind]),
    el("time", { class: "soft small", datetime: date.toISOString(), title: formatFullTime(date) }, formatTime(date)),
  );

/**
 * messageBodyOrRaw shows the JSON of a message that causes an error, so that all other messages still appear.
 * @param {Message} message
 * @param {FormState} surface
 */
function messageBodyOrRaw(message, surface) {
  try {
    return messageBody(message, surface);
  } catch {
    return rawBox({ ...message, type: "message" }, "This message could not be drawn");
  }
}

/** @param {Message} message @param {FormState} surface */
function messageBody(message, surface) {
  if (message.subtype === "tombstone") return div("soft", "This message was deleted.");
  const editTime = message.edited && formatFullTime(dateFromTs(message.edited.ts));
  const edited = editTime && el("span", { class: "soft small", title: `Edited ${editTime}` }, " (edited)");
  const text = message.blocks?.length
    ? [blockList(message.blocks, surface), edited]
    : message.text
      ? div("prose text", mrkdwn(message.text), edited)
      : null;
  return div(
    "message-body",
    text,
    message.attachments?.map((a) => attachmentNode(a, surface)),
    message.files?.map(fileNode),
    message.reactions &&
      div(
        "reactions",
        message.reactions.map((r) => reactionNode(message, r)),
      ),
  );
}

/**
 * reactionNode draws an emoji with its count. Pressing it adds or removes the person's own reaction.
 * @param {Message} message
 * @param {Reaction} reaction
 */
function reactionNode(message, { name, users, count }) {
  const mine = users.includes(state.as);
  return el(
    "button",
    {
      type: "button",
      class: "chip reaction",
      title: users.map((id) => messageSender({ user: id }).name).join(", "),
      "aria-label": `${name.replaceAll("_", " ")}, ${count}`,
      "aria-pressed": String(mine),
      "data-reaction": name,
      onclick: () => setReaction(message, name, !mine),
    },
    emoji(name),
    String(count),
  );
}

/** @param {Message} message @param {string} name @param {boolean} on */
async function setReaction({ channel, ts }, name, on) {
  const answer = await fetchJSON("/page/react", { as: state.as, channel, message_ts: ts, name, on });
  if (answer.ok === false) showToast(describeError(answer.error));
}

const offeredReactions = ["+1", "white_check_mark", "eyes", "tada", "heart", "-1", "x"];

/** @param {HTMLElement} button @param {Message} message */
function openReactionMenu(button, message) {
  /** @param {string} name */
  const hasReacted = (name) => message.reactions?.some((r) => r.name === name && r.users.includes(state.as)) ?? false;
  openMenu(
    button,
    offeredReactions.map((name) => ({
      label: fragment(emoji(name), ` ${name.replaceAll("_", " ")}`),
      data: { "data-reaction": name },
      pick: () => setReaction(message, name, !hasReacted(name)),
    })),
    "React",
  );
}

/**
 * showNotification shows the text beside the blocks, which is all that a phone's notification has of a message.
 * @param {Message} message
 */
function showNotification(message) {
  const sender = el("strong", {}, messageSender(message).name);
  showToast(el("span", { "data-testid": "notification" }, sender, div("prose", mrkdwn(message.text ?? ""))), "info");
}

/** @param {Message} message */
function threadBar(message) {
  if (!message.reply_count) return null;
  const people = (message.reply_users ?? []).slice(0, 4).map((id) => avatar(messageSender({ user: id }), "tiny"));
  const words = `${message.reply_count} ${message.reply_count === 1 ? "reply" : "replies"}`;
  return el(
    "button",
    { type: "button", class: "thread-bar", "data-testid": "thread-bar", onclick: () => openThread(message.ts) },
    people,
    span("link strong", words),
    message.latest_reply && span("soft small", `Last reply ${timeAgo(dateFromTs(message.latest_reply))}`),
  );
}

/** @param {Message} message @param {boolean} inThread */
function messageTools(message, inThread) {
  const local = message.local;
  const more = iconButton(
    "more",
    "More",
    () =>
      openMenu(
        more,
        [
          {
            label: state.rawJSONShownFor.has(message.ts) ? "Hide raw JSON" : "Raw JSON",
            data: { "data-testid": "raw-toggle" },
            pick: () => toggleRawJSON(message.ts),
          },
          {
            label: "Show notification",
            data: { "data-testid": "show-notification" },
            pick: () => showNotification(message),
          },
          { label: "Copy text", pick: () => copyText(message.text ?? "") },
          { label: "Copy JSON", pick: () => copyText(formatJSON(message)) },
          !local && {
            label: "Copy link",
            pick: () =>
              copyText(
                new URL(`${formatAddress({ channel: message.channel, thread: message.thread_ts ?? "" })}#${message.ts}`, location.href)
                  .href,
              ),
          },
          message.ephemeral && { label: "Dismiss", pick: () => dropMessage(message.channel, message.ts) },
        ].filter((item) => !!item),
        "Message",
      ),
    { "aria-haspopup": "menu", "aria-expanded": "false", "data-testid": "message-menu" },
  );
  const smile = iconButton("smile", "React", () => openReactionMenu(smile, message), {
    "aria-haspopup": "menu",
    "aria-expanded": "false",
    "data-testid": "react",
  });
  return div(
    "toolbar",
    !message.ephemeral && !local && smile,
    !inThread &&
      !message.ephemeral &&
      iconButton("thread", "Reply in thread", () => openThread(message.thread_ts ?? message.ts), { "data-testid": "reply" }),
    more,
  );
}

/** @param {string} ts */
function toggleRawJSON(ts) {
  if (!state.rawJSONShownFor.delete(ts)) state.rawJSONShownFor.add(ts);
  drawMessages();
  drawThreadMessages();
}
