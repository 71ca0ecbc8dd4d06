// A workspace that runs as its own program, and the people in it: they press and type over the same HTTP that its
// page uses. Nothing here knows how the workspace is made.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

// Bounds, in milliseconds.
const startWithin = 20_000;
const shownWithin = 10_000;

/**
 * Starts the built program and reads from its own words what an app needs.
 * @param {string} program
 */
export async function startWorkspace(program, manifest = new URL('manifest.yml', import.meta.url)) {
  const child = spawn(program, ['--port', '0', '--no-open', '--manifest', fileURLToPath(manifest)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  process.once('exit', () => child.kill('SIGKILL')); // whatever happens here, the program does not outlive us
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130));
  /** @type {Record<string, string>} */
  const env = {};
  const ready = (async () => {
    for await (const line of createInterface({ input: child.stdout })) {
      const found = /export (\w+)=(\S+)/.exec(line);
      if (found) env[found[1]] = found[2];
      if (env.SLACK_API_URL && env.SLACK_BOT_TOKEN && env.SLACK_APP_TOKEN) return;
    }
    throw new Error('the workspace ended before it was ready');
  })();
  await Promise.race([ready, failAfter(startWithin, 'the workspace to be ready')]);
  child.stdout.resume();
  return {
    api: env.SLACK_API_URL,
    botToken: env.SLACK_BOT_TOKEN,
    appToken: env.SLACK_APP_TOKEN,
    base: new URL('/', env.SLACK_API_URL).href,
    /** Ctrl-C; gives the exit code. */
    async stop() {
      child.kill('SIGINT');
      const [code] = child.exitCode === null ? await once(child, 'exit') : [child.exitCode];
      return code;
    },
  };
}

/**
 * Somebody in the workspace: what they see, and what they do.
 * @param {string} base
 * @param {string} as
 */
export function person(base, as) {
  /**
   * @template {keyof Answers} Path
   * @param {Path} path
   * @param {Record<string, string>} [query]
   * @returns {Promise<Answers[Path]>}
   */
  const get = async (path, query = {}) => (await fetch(new URL(`${path}?${new URLSearchParams({ as, ...query })}`, base))).json();
  /**
   * @template {keyof Answers} Path
   * @param {Path} path
   * @param {object} body
   * @returns {Promise<Answers[Path] & {ok: boolean}>}
   */
  const post = async (path, body) =>
    (await fetch(new URL(path, base), { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ as, ...body }) })).json();
  /** @param {string} what @param {object} body @returns {Promise<{ok: boolean}>} */
  const control = async (what, body) =>
    (await fetch(new URL(`control/${what}`, base), { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) })).json();
  /** @param {string} channel @param {string} [thread] */
  const read = async (channel, thread) => (await get('/page/history', thread ? { channel, thread } : { channel })).messages ?? [];
  return {
    boot: () => get('/page/boot'),
    read,
    /** @param {string} channel @param {string} text @param {string} [thread_ts] */
    say: (channel, text, thread_ts) => post('/page/say', { channel, text, thread_ts }),
    /** @param {string} channel @param {string} message_ts @param {object} action */
    press: (channel, message_ts, action) => post('/page/action', { channel, message_ts, action }),
    /** @param {string | undefined} view_id @param {object} action */
    pressInView: (view_id, action) => post('/page/action', { view_id, action }),
    /** @param {string | undefined} view_id @param {object} values */
    submit: (view_id, values) => post('/page/view', { view_id, event: 'submit', state: { values } }),
    home: () => post('/page/home', {}),
    /**
     * Waits until a message that fits is there, and gives it.
     * @param {string} channel
     * @param {(message: Message) => boolean} fits
     * @param {string} [thread]
     */
    sees: (channel, fits, thread) => until(`a message in ${channel}`, async () => (await read(channel, thread)).find(fits)),
    log: () => get('/page/log'),
    /** @param {string} what */
    steer: (what, body = {}) => control(what, body),
  };
}

/**
 * Asks again and again until the answer is something.
 * @template Answer
 * @param {string} what
 * @param {() => Promise<Answer>} ask
 * @param {number} [limit] in milliseconds
 */
export async function until(what, ask, limit = shownWithin) {
  const end = Date.now() + limit;
  for (;;) {
    const answer = await ask();
    if (answer) return answer;
    if (Date.now() > end) throw new Error(`gave up waiting for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
}

/**
 * A promise that somebody else settles, bounded.
 * @template Value
 * @param {string} what
 */
export function expected(what) {
  /** @type {(value: Value) => void} */
  let settle = () => {};
  /** @type {Promise<Value>} */
  const promise = new Promise((resolve) => (settle = resolve));
  return { settle, promise: Promise.race([promise, failAfter(shownWithin, what)]) };
}

/** @param {number} ms @param {string} what @returns {Promise<never>} */
function failAfter(ms, what) {
  return new Promise((_, reject) => setTimeout(() => reject(new Error(`gave up waiting for ${what}`)), ms).unref());
}
