// Prisma's real client without `prisma generate`, which would download an engine. The generator only writes the
// configuration below.
import { PrismaPg } from '@prisma/adapter-pg';
import { getPrismaClient } from '@prisma/client/runtime/client';
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);
const compiler = '@prisma/client/runtime/query_compiler_fast_bg.postgresql';

const schema = `
datasource db {
  provider = "postgresql"
}
model Person {
  id    Int     @id @default(autoincrement())
  email String  @unique @db.VarChar(30)
  name  String?
  @@map("people")
}
model Order {
  id         Int @id @default(autoincrement())
  personId Int
}
model Teacher {
  id       Int @id
  timeZone String
}
model Voucher {
  id Int @id
}
`;

const models = Object.fromEntries(
  [...schema.matchAll(/model (\w+) \{([^}]*)\}/g)].map(([, name, body]) => {
    const fields = [...body.matchAll(/^ +(\w+) +(\w+)/gm)].map(([, field, type]) => ({ name: field, kind: 'scalar', type }));
    return [name, { fields, dbName: null }];
  }),
);

const PrismaClient = getPrismaClient({
  clientVersion: require('@prisma/client/package.json').version,
  engineVersion: '',
  previewFeatures: [],
  activeProvider: 'postgresql',
  inlineSchema: schema,
  runtimeDataModel: /** @type {any} */ ({ models, enums: {}, types: {} }),
  parameterizationSchema: { strings: [], graph: 'AAAA' }, // an empty graph: the client caches no query plans
  compilerWasm: {
    importName: './query_compiler_fast_bg.js',
    getRuntime: async () => require(`${compiler}.js`),
    getQueryCompilerWasmModule: async () => new WebAssembly.Module(Buffer.from(require(`${compiler}.wasm-base64.js`).wasm, 'base64')),
  },
});

/**
 * @param {string} url
 * @returns {any} only the generator knows the types of the models
 */
export function newPrisma(url) {
  return new PrismaClient({ adapter: new PrismaPg({ connectionString: url, max: 1 }) });
}
