// Makes the real drivers fail, and prints their errors as an application logs them: one JSON object, by the name of the
// failure. The arguments are the URL of a database with the tables of commands/causes/main_test.go, and the URL of a
// PgBouncer before it, with one server connection and two clients.
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { inspect } from 'node:util';
import pg from 'pg';
import postgres from 'postgres';
import { newPrisma } from './prisma.mjs';

const [url, poolerURL] = process.argv.slice(2);

/** @param {Partial<URL>} parts */
const changeURL = (parts) => Object.assign(new URL(url), parts).href;

/** @param {string} connectionString */
async function connect(connectionString) {
  const client = new pg.Client({ connectionString });
  client.on('error', () => {}); // the query fails, too
  await client.connect();
  return client;
}

/**
 * listen starts a server that is no database.
 * @param {(socket: import('node:net').Socket) => void} accept
 */
async function listen(accept) {
  const server = createServer(accept).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { server, url: `postgres://app:secret@127.0.0.1:${port}/shop` };
}

const silent = await listen(() => {});
const closing = await listen((socket) => socket.once('data', () => socket.end()));
const stopped = await listen(() => {});
stopped.server.close();

const prisma = newPrisma(url);
const pool = new pg.Pool({ connectionString: url });
const db = drizzle(pool);
const postgresJS = postgres(url);

/** @type {Record<string, () => PromiseLike<unknown>>} */
const failures = {
  'prisma duplicate': () => prisma.person.create({ data: { id: 9, email: 'secret@example.com', name: 'secret' } }),
  'prisma sequence': () => prisma.order.create({ data: { personId: 1 } }),
  'prisma foreign key': () => prisma.order.create({ data: { id: 9, personId: 9 } }),
  'prisma null': () => prisma.person.create({ data: { id: 9, email: 'secret' } }),
  'prisma too long': () => prisma.person.create({ data: { id: 9, email: 'secret'.repeat(9), name: 'secret' } }),
  'prisma no row': () => prisma.person.update({ where: { id: 9 }, data: { name: 'secret' } }),
  'prisma column': () => prisma.teacher.findMany(),
  'prisma table': () => prisma.voucher.findMany(),
  'prisma raw': () => prisma.$queryRawUnsafe('SELECT nickname FROM people'),
  'prisma database': () => newPrisma(changeURL({ pathname: '/shopp' })).order.count(),
  'prisma password': () => newPrisma(changeURL({ username: 'departed', password: 'secret' })).order.count(),
  'prisma refused': () => newPrisma(stopped.url).order.count(),
  'prisma expired transaction': () =>
    prisma.$transaction((/** @type {any} */ tx) => setTimeout(300).then(() => tx.order.count()), { timeout: 100 }),
  'prisma transaction start': () => newPrisma(silent.url).$transaction(async () => {}, { maxWait: 50 }),

  'drizzle duplicate': () => db.execute(sql`INSERT INTO people VALUES (9, ${'secret@example.com'}, ${'deadlock detected'})`),
  'drizzle column': () => db.execute(sql`SELECT "timeZone" FROM "Teacher"`),
  'drizzle refused': () => drizzle(stopped.url).execute(sql`SELECT 1`),

  'pg null': () => pool.query(`INSERT INTO people VALUES (9, 'secret')`),
  'pg statement timeout': () => pool.query('SET LOCAL statement_timeout = 1; SELECT pg_sleep(5)'),
  'pg read-only': () => pool.query('SET TRANSACTION READ ONLY; DELETE FROM people'),
  'pg row security': () => pool.query('SET LOCAL ROLE departed; INSERT INTO notes VALUES (1)'),
  'pg policy recursion': () => pool.query('SET LOCAL ROLE departed; SELECT FROM members'),
  'pg refused': () => connect(stopped.url),
  'pg closed': () => connect(closing.url),
  'pg invalid url': () => connect(stopped.url.replace('secret', 'secret#1')),
  'pg connect timeout': () => new pg.Pool({ connectionString: silent.url, connectionTimeoutMillis: 50 }).connect(),
  'pg pool busy': async () => {
    const small = new pg.Pool({ connectionString: url, max: 1 });
    await small.connect();
    small.options.connectionTimeoutMillis = 50;
    await small.connect();
  },
  'pg pool ended': async () => {
    const ended = new pg.Pool({ connectionString: url });
    await ended.end();
    await ended.query('SELECT 1');
  },

  'postgres.js foreign key': () => postgresJS`DELETE FROM people`,
  'postgres.js table': () => postgresJS`SELECT FROM "Voucher"`,
  'postgres.js undefined': () => postgresJS`SELECT ${/** @type {any} */ (undefined)}`,
  'postgres.js connect timeout': () => postgres(silent.url, { connect_timeout: 0.05 })`SELECT 1`,
  'postgres.js ended': async () => {
    const ended = postgres(url);
    await ended.end();
    await ended`SELECT 1`;
  },

  'pgbouncer parameter': () => connect(`${poolerURL}&options=-c%20work_mem%3D1MB`),
  'pgbouncer prepared': () =>
    withPoolerClients(async (first, second) => {
      await first.query('PREPARE s0 AS SELECT 1');
      await second.query('PREPARE s0 AS SELECT 1');
    }),
  'pgbouncer clients': () => withPoolerClients(() => connect(poolerURL)),
  'pgbouncer queue': () =>
    withPoolerClients(async (first, second) => {
      await first.query('BEGIN');
      await second.query('SELECT 1');
    }),
};

/** @param {(first: pg.Client, second: pg.Client) => Promise<unknown>} use */
async function withPoolerClients(use) {
  const [first, second] = [await connect(poolerURL), await connect(poolerURL)];
  await use(first, second).finally(() => Promise.all([first.end(), second.end()]));
}

/** @type {Record<string, {console: string, json: string}>} */
const logged = {};
for (const [name, fail] of Object.entries(failures)) {
  try {
    await fail();
  } catch (caught) {
    const error = /** @type {Error} */ (caught);
    const withMessage = (/** @type {string} */ _, /** @type {unknown} */ value) =>
      value instanceof Error ? { ...value, message: value.message, cause: value.cause } : value;
    logged[name] = { console: inspect(error, { depth: 5 }), json: JSON.stringify(error, withMessage) };
  }
}
process.stdout.write(JSON.stringify(logged), () => process.exit(0)); // the failures have left connections open
