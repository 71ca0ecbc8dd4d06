// types.d.ts: the types that several of the page's files use. Only editors and the type check read this file.

// For dom.js.

/** The content of an element: nodes, texts, and lists of them. false, null and undefined add nothing. */
type Child = Node | string | false | null | undefined | Child[];

/** The attributes for el. A function becomes an event listener. false, null and undefined leave an attribute out. */
interface Attributes {
  onclick?: (event: MouseEvent & { currentTarget: HTMLElement }) => unknown;
  onpointerdown?: (event: PointerEvent) => unknown;
  style?: Record<string, string>;
  [name: string]: string | number | boolean | null | undefined | Record<string, string> | ((event: any) => unknown);
}

/** The ids of the elements in index.html. */
type PageId =
  | "channel-head"
  | "composer-area"
  | "dev"
  | "guide"
  | "home"
  | "log"
  | "new-pill"
  | "open-side"
  | "person-switch"
  | "scrim"
  | "side"
  | "status"
  | "tabs"
  | "team-name"
  | "thread"
  | "toasts"
  | "toggle-dev"
  | "toggle-theme";

/** The message that a permalink names. thread is empty if the message is not in a thread. */
type MessagePlace = { channel: string; thread: string; ts: string };

// The workspace, as the server describes it.

interface Person {
  id: string;
  name: string;
  real_name?: string;
  title?: string;
  kind: "member" | "guest" | "single_channel_guest" | "deleted" | "bot" | "external";
}

interface Room {
  id: string;
  kind: "public" | "private";
  name: string;
  topic?: string;
  members: string[] | null;
  is_archived: boolean;
  is_ext_shared: boolean;
}
interface DirectMessage extends Omit<Room, "kind"> {
  kind: "im";
  /** The other person, or the app's bot. */
  im_user: string;
}
type Channel = Room | DirectMessage;

type Group = { id: string; handle: string; name: string; users: string[] | null };

interface App {
  id: string;
  name: string;
  bot_user: string;
  /** The number of open sockets. With none, commands and actions do not reach the app. */
  sockets: number;
  home_tab: boolean;
  messages_tab: boolean;
  messages_tab_read_only: boolean;
}

type Command = { command: string; description: string; usage_hint?: string };

/** A numbered instruction. text is mrkdwn, and people has the ids of those who act in the step. */
type GuideStep = { title: string; text: string; people?: string[]; action?: { label: string } };

/** The workspace as one person sees it. */
interface Boot {
  team: { id: string; name: string };
  /** The id of this person. */
  me: string;
  people: Person[];
  channels: Channel[];
  usergroups: Group[];
  commands: Command[];
  apps: App[];
  guide?: GuideStep[];
}

interface Message {
  ts: string;
  channel: string;
  text: string;
  subtype?: string;
  thread_ts?: string;
  user?: string;
  bot_id?: string;
  username?: string;
  blocks?: Block[];
  attachments?: Attachment[];
  files?: FileObject[];
  edited?: { ts: string };
  reactions?: Reaction[];
  reply_count?: number;
  reply_users?: string[];
  latest_reply?: string;
  /** Only the current person sees the message. */
  ephemeral?: boolean;
  /** The message is from Slackbot and exists only on this page. The server does not store it. */
  local?: boolean;
}

type Reaction = { name: string; users: string[]; count: number };

interface FileObject {
  id: string;
  name?: string;
  title?: string;
  mimetype?: string;
  filetype?: string;
  pretty_type?: string;
  size?: number;
  url_private?: string;
  url_private_download?: string;
  thumb_360?: string;
  alt_txt?: string;
  preview?: string;
}

/** A modal or a Home tab. */
interface View {
  id: string;
  app_id: string;
  blocks?: Block[];
  title: TextObject | null;
  submit: TextObject | null;
  close: TextObject | null;
  clear_on_close: boolean;
}

/** A change of a person's modals. */
type ViewEvent = { op: "open" | "push" | "update" | "close"; view: View } | { op: "clear"; view?: View };

/** An event, command or interaction that Slack sent to an app, with its outcome. */
interface Envelope {
  id: string;
  type: string;
  at: string;
  socket?: string;
  outcome: string;
  ack_ms?: number;
  /** Any JSON, because tests can send payloads that Slack would not send. */
  payload: any;
  response?: unknown;
}

/** A call of the Web API by an app. */
interface Call {
  id: string;
  method: string;
  at: string;
  ms: number;
  status: number;
  ok: boolean;
  error?: string;
  request: string;
  response: string;
}

/** The server's answers by path. */
interface Answers {
  "/page/boot": Boot;
  "/page/history": { messages: Message[] };
  "/page/log": { envelopes: Envelope[]; calls: Call[]; counts: { connects: number } };
  "/page/say": { ts?: string };
  "/page/action": object;
  "/page/react": object;
  "/page/progress": { done: number[]; finished: boolean };
  "/page/guide": { outcome: string };
  "/page/view": { response_action?: string; errors?: Record<string, string> };
  "/page/home": { view?: View };
  "/page/options": OptionLists;
  "/page/file": { file: FileObject };
}
type Refusal = { ok: false; error?: string; detail?: string; aborted?: boolean };
type Answer<Path extends keyof Answers> = (Answers[Path] & { ok: true }) | Refusal;

/** The events that the server sends, by name. */
interface StreamEvents {
  ready: object;
  reload: object;
  message: { message: Message };
  changed: { message: Message };
  deleted: { channel: string; ts: string };
  view: ViewEvent;
  home: { view: View };
  notice: { channel: string; text: string };
  channel: { channel: (Channel & { visible: true }) | { id: string; visible: false } };
  envelope: Envelope;
  call: Call;
  app: { id: string; sockets: number };
}

// The state of the page.

/** The values of controls, by block_id and action_id. The fields of a value depend on the type of the control. */
type Entries = Record<string, Record<string, any>>;

/** The values in the controls of a message, modal or Home tab. */
interface FormState {
  key: string;
  /** How the server finds the message, modal or Home tab. */
  serverPlace: { channel?: string; message_ts?: string; view_id?: string };
  /** The values before the last redraw. */
  previousValues: Entries;
  values: Entries;
}

/** The author of a message. */
type Sender = { id: string; name: string; bot: boolean; person?: Person };

/** A choice of a select menu. The app receives its value. */
type Choice = { key: string; label: string; node?: Node | null; description?: string; group?: string; value: string | OptionObject };

/** An open menu or list. */
interface Popup {
  node: HTMLElement;
  /** The button or field to which the popup belongs. */
  anchor: HTMLElement;
  reposition(): void;
  close(): void;
}

interface State {
  /** The id of the person as whom the page shows the workspace. */
  as: string;
  channel: string;
  thread: string;
  tab: string;
  theme: string;
  boot: Boot;
  people: Map<string, Person>;
  channels: Map<string, Channel>;
  groups: Map<string, Group>;
  messages: Map<string, Message[]>;
  replies: Message[];
  notices: Map<string, Message[]>;
  unread: Set<string>;
  rawJSONShownFor: Set<string>;
  drafts: Map<string, string>;
  surfaces: Map<string, FormState>;
  home: View | null;
  linkedTs: string;
}
