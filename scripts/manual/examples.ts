// Type-checks and runs the code examples of the manual in a project that has tsq's packages installed.

import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { until } from '@tsq/testing'

import { codeBlocks, pagesIn, read, repository } from './markdown.ts'

/** The pages for users who have installed only `tsq`. */
export const GUIDES = ['README.md', 'packages/tsq/README.md', ...pagesIn('docs/guides')]

const REFERENCE = 'docs/reference/client'
const REFERENCE_IMPORT = "import { Consumer, Producer, ProducerPool } from '@tsq/client'\n"
const COMPILER_OPTIONS = {
  strict: true,
  target: 'ES2022',
  lib: ['ES2023', 'ESNext.Disposable'],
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
    for (const { page, number, isTyped, hasTopology, prints } of examples) {
      if (hasTopology) applyTopology(page, folder, tsq, lookupd)
      const file = path.join(folder, 'out', `${fileOf(page, number)}.${isTyped ? 'js' : 'mjs'}`)
      const script = isTyped ? readFileSync(file, 'utf8') : examplesIn(page)[number - 1]!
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

function applyTopology(page: string, folder: string, tsq: string, lookupd: string): void {
  const file = path.join(folder, 'topology.toml')
  writeFileSync(file, codeBlocks(page, 'toml')[0]!)
  execFileSync(process.execPath, [tsq, 'apply', `--lookupd-http-address=${lookupd}`, file])
}

async function run(file: string, output: RegExp): Promise<void> {
  // An example that is itself a test must not report to this test runner.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const child = spawn(process.execPath, [file], { cwd: path.dirname(file), env, stdio: 'pipe' })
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
