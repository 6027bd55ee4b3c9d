// Type-checks and runs the code examples of the manual in a project that has tsq's packages installed.

import assert from 'node:assert/strict'
import {
  type ChildProcessWithoutNullStreams,
  execFileSync,
  spawn,
  spawnSync,
} from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { until } from '@tsq/testing'

import { codeBlocks, pagesIn, read, repository } from './markdown.ts'

/** The pages for users who have installed only `tsq`. */
export const GUIDES = [
  'README.md',
  'packages/tsq/README.md',
  ...pagesIn('docs/guides'),
  ...['node-library', 'producers-and-consumers', 'schedules'].map(
    (name) => `docs/reference/${name}.md`,
  ),
]

const REFERENCE = 'docs/reference/client'
const REFERENCE_IMPORT = "import { Consumer, Producer, ProducerPool } from '@tsq/client'\n"
const COMPILER_OPTIONS = {
  strict: true,
  target: 'ES2026',
  lib: ['ES2026', 'ESNext.Disposable', 'ESNext.Temporal'],
  module: 'NodeNext',
  types: ['node'],
  outDir: 'out',
  rootDir: '.',
  // NestJS needs them.
  experimentalDecorators: true,
}
/** Defines a name from the reader's own program. */
const PRELUDE = `globalThis.bill = async ({ id }) => console.log('billed', id)\n`

export interface Example {
  readonly page: string
  /** Its position among the page's examples, from 1. */
  readonly number: number
  /** Whether it has type annotations. The others must run exactly as printed. */
  readonly isTyped?: boolean
  /** Whether the page's topology file is applied first. */
  readonly hasTopology?: boolean
  /** Any other output, even a warning, is an error. */
  readonly prints: RegExp
}

export const README_EXAMPLES: readonly Example[] = [
  { page: 'README.md', number: 1, prints: /^sending { to: 'ann@example\.com' }\n$/ },
  {
    page: 'README.md',
    number: 2,
    hasTopology: true,
    prints: /^{"id":"e2","type":"order\.paid","order":7}\n$/,
  },
]

const guide = (name: string): string => `docs/guides/${name}.md`
const reference = (name: string): string => `docs/reference/${name}.md`
/** In this order, on one cluster. The other examples are fragments of the reader's program, or need a framework. */
export const GUIDE_EXAMPLES: readonly Example[] = [
  { page: guide('build/publish'), number: 1, prints: /^$/ },
  { page: guide('build/publish'), number: 2, prints: /^{ id: 1, total: 250 }\n$/ },
  { page: reference('producers-and-consumers'), number: 1, prints: /^$/ },
  { page: reference('producers-and-consumers'), number: 2, prints: /^$/ },
  { page: reference('producers-and-consumers'), number: 3, prints: /^{ id: 1 }\n/ },
  { page: guide('build/publish'), number: 5, prints: /^1 EUR\n$/ },
  { page: reference('producers-and-consumers'), number: 11, prints: /^2\n$/ },
  {
    page: reference('producers-and-consumers'),
    number: 6,
    prints: /source: 'web'.* c7 order-17\n/s,
  },
  { page: guide('build/jobs'), number: 1, prints: /^added \S{36}\n$/ },
  { page: guide('build/jobs'), number: 2, prints: /^sending { to: 'ann@example\.com' }\n$/ },
  { page: guide('build/jobs'), number: 3, isTyped: true, prints: /^charging 500\n$/ },
  { page: guide('build/jobs'), number: 4, prints: /^inviting ann@example\.com\n$/ },
  { page: guide('build/retries'), number: 1, prints: /^$/ },
  { page: guide('build/retries'), number: 3, prints: /^$/ },
  { page: guide('build/job-ids'), number: 1, prints: /^delayed\ncancelled\n$/ },
  { page: guide('build/job-ids'), number: 2, prints: /^replaced\n$/ },
  { page: guide('build/job-ids'), number: 3, isTyped: true, prints: /^$/ },
  { page: guide('build/job-ids'), number: 4, prints: /^$/ },
  { page: guide('build/job-ids'), number: 5, prints: /^no record since .+\n$/ },
  { page: guide('build/children'), number: 1, prints: /^text of page 1, text of page 2\n$/ },
  { page: guide('build/children'), number: 2, prints: /^{ total: 2, ended: 0 }\ncancelled\n$/ },
  { page: guide('build/results'), number: 1, prints: /^{ url: '\/reports\/7\.pdf' }\n$/ },
  {
    page: guide('build/results'),
    number: 2,
    prints: /^running { done: 2, of: 3 }\n[^]*^finished undefined\n$/m,
  },
  { page: guide('build/results'), number: 3, prints: /^stopping\ncancelled\n$/ },
  { page: guide('build/long-jobs'), number: 4, prints: /^[\da-f]{64}\n$/ },
  { page: guide('build/jobs'), number: 5, prints: /^$/ },
  { page: guide('build/order-and-duplicates'), number: 1, prints: /^$/ },
  { page: guide('build/delays-and-schedules'), number: 1, prints: /^$/ },
  { page: guide('build/delays-and-schedules'), number: 2, prints: /^$/ },
  { page: guide('build/delays-and-schedules'), number: 3, prints: /T0[78]:00:00\.000Z\n1\n$/ },
  { page: guide('build/delays-and-schedules'), number: 4, prints: /^$/ },
  { page: reference('schedules'), number: 1, prints: /^[\da-f]{16}\n$/ },
  { page: guide('build/fairness'), number: 1, prints: /^password reset\nnewsletter\n$/ },
  { page: guide('build/fairness'), number: 2, prints: /^$/ },
  { page: guide('build/fairness'), number: 3, prints: /^$/ },
  { page: guide('build/testing'), number: 1, isTyped: true, prints: /^(?:#|ℹ) pass 1$/m },
  {
    page: guide('build/testing'),
    number: 2,
    isTyped: true,
    prints: /^mail to ann@example\.com\n$/,
  },
  { page: guide('build/testing'), number: 3, isTyped: true, prints: /^(?:#|ℹ) pass 1$/m },
  { page: guide('build/testing'), number: 4, isTyped: true, prints: /^billed 1\n$/ },
  { page: reference('schedules'), number: 2, prints: /^(?:{"due":"\S+Z"}\n){3}$/ },
  {
    page: guide('migrate/from-bullmq'),
    number: 1,
    isTyped: true,
    prints: /^sent to ann@example\.com\n$/,
  },
  { page: guide('start/choosing-a-setup'), number: 1, prints: /^billed {"id":1}\n$/ },
  { page: reference('node-library'), number: 1, prints: /^1\n$/ },
]

function examplesIn(page: string): string[] {
  const blocks = [...read(page).matchAll(/^```(?:ts|js|typescript|javascript)\n(.*?)^```/gms)]
  const examples = blocks.map(([, code]) => code!)
  if (!page.startsWith(REFERENCE)) return examples
  // The other blocks on these pages are signatures, and the examples leave out the import of the class the page is
  // about.
  return examples.filter((code) => code.includes('= new ')).map((code) => REFERENCE_IMPORT + code)
}

function fileOf(page: string, number: number): string {
  return `${page.replaceAll('/', '-')}-${number}`
}

/** Compiles the pages' examples in strict mode, in a new `folder` inside the project. */
export function typeCheck(folder: string, pages: readonly string[]): void {
  mkdirSync(folder)
  const write = (name: string, text: string): void => writeFileSync(path.join(folder, name), text)
  write('package.json', '{ "type": "module" }')
  write('tsconfig.json', JSON.stringify({ compilerOptions: COMPILER_OPTIONS, include: ['*.ts'] }))
  // Declares the names that examples use without defining them.
  cpSync(path.join(repository, 'scripts/examples'), folder, { recursive: true })
  for (const page of pages) {
    for (const [i, code] of examplesIn(page).entries()) {
      // `export {}` makes it a module, whatever is in it.
      write(`${fileOf(page, i + 1)}.ts`, `${code}\nexport {}\n`)
    }
  }
  const args = [path.join(repository, 'node_modules/typescript/bin/tsc'), '-p', folder]
  const { stdout, status } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  assert.equal(status, 0, stdout)
}

/**
 * Runs examples in order against one new `tsq up` cluster.
 *
 * @param folder inside the project. For typed examples, {@link typeCheck} must have run there.
 * @param tsq the installed command.
 */
export async function runExamples(
  folder: string,
  tsq: string,
  examples: readonly Example[],
): Promise<void> {
  mkdirSync(path.join(folder, 'out'), { recursive: true })
  const args = [tsq, 'up', '--base-port=0', '--nsqadmin=false']
  const cluster = spawn(process.execPath, args, {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = once(cluster, 'exit')
  let log = ''
  cluster.stdout.on('data', (bytes: Buffer) => (log += bytes.toString()))
  try {
    await until('the cluster is up', () => log.includes('tsq pub'), { timeoutMs: 60_000 })
    const nsqd = / nsqd-1 +tcp (\S+)/.exec(log)![1]!
    const nsqdHttp = / nsqd-1 .*http:\/\/(\S+)/.exec(log)![1]!
    const lookupd = / nsqlookupd-1 .*http:\/\/(\S+)/.exec(log)![1]!
    for (const example of examples) {
      const { page, hasTopology, prints } = example
      if (hasTopology) applyTopology(page, folder, tsq, lookupd)
      const { file, script } = programOf(example, folder)
      const local = script
        .replaceAll(/127\.0\.0\.1:4150\b/g, nsqd)
        .replaceAll(/127\.0\.0\.1:4151\b/g, nsqdHttp)
        .replaceAll(/127\.0\.0\.1:4161\b/g, lookupd)
      writeFileSync(file, PRELUDE + local)
      await run(file, prints)
    }
  } finally {
    cluster.kill()
    await ended
  }
}

/**
 * Runs examples with the addresses that they print, against a broker that is already there.
 *
 * @param start runs a program with Node where that broker has the default ports.
 */
export async function runUnchanged(
  folder: string,
  examples: readonly Example[],
  start: Start,
): Promise<void> {
  for (const example of examples) {
    const { file, script } = programOf(example, folder)
    mkdirSync(path.dirname(file), { recursive: true })
    writeFileSync(file, PRELUDE + script)
    await run(file, example.prints, start)
  }
}

function programOf(
  { page, number, isTyped }: Example,
  folder: string,
): { file: string; script: string } {
  const file = path.join(folder, 'out', `${fileOf(page, number)}.${isTyped ? 'js' : 'mjs'}`)
  return { file, script: isTyped ? readFileSync(file, 'utf8') : examplesIn(page)[number - 1]! }
}

function applyTopology(page: string, folder: string, tsq: string, lookupd: string): void {
  const file = path.join(folder, 'topology.toml')
  writeFileSync(file, codeBlocks(page, 'toml')[0]!)
  execFileSync(process.execPath, [tsq, 'apply', `--lookupd-http-address=${lookupd}`, file])
}

type Start = (file: string) => ChildProcessWithoutNullStreams

const startHere: Start = (file) => {
  // An example that is itself a test must not report to this test runner.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  return spawn(process.execPath, [file], { cwd: path.dirname(file), env, stdio: 'pipe' })
}

async function run(file: string, output: RegExp, start = startHere): Promise<void> {
  const child = start(file)
  const printed = { out: '', err: '' }
  child.stdout.on('data', (bytes: Buffer) => (printed.out += bytes.toString()))
  child.stderr.on('data', (bytes: Buffer) => (printed.err += bytes.toString()))
  const ended = once(child, 'close')
  const isDone = (): boolean =>
    child.exitCode !== null || (printed.out !== '' && output.test(printed.out))
  try {
    await until(`${file} prints ${output.source}`, isDone, { timeoutMs: 60_000 })
  } finally {
    // Consumers run until they are stopped.
    child.kill()
    await ended
  }
  assert.equal(printed.err, '', `${file}: ${printed.err}`)
  assert.match(printed.out, output, file)
  assert.ok(child.exitCode === 0 || child.signalCode === 'SIGTERM', `${file}: ${child.exitCode}`)
}
