// Checks the examples in every README and guide as users meet them: type-checked in strict mode in a project with
// the packed tarballs, and run if they can run alone.

import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import path from 'node:path'
import { after, before, suite, test } from 'node:test'

import { TempFolder, until } from '@tsq/testing'

import { packAll } from './release/packages.ts'

const repository = path.resolve(import.meta.dirname, '../..')
/** Declares names that the examples use without defining them. */
const granted = path.join(repository, 'scripts/examples')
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

/** What each example that runs alone prints. Any other output, even a warning, is an error. */
const PRINTED: readonly (readonly [example: string, output: RegExp])[] = [
  ['README-1', /^{"id":1}\n$/],
  ['client-README-1', /^billed 1\n/],
  ['client-publish-1', /^$/],
  ['client-publish-3', /^$/],
  ['client-consume-1', /^billed 1\n/],
  ['client-testing-3', /^# pass 1$/m],
  ['migrate-one-process-to-cluster-1', /^billed {"id":1}\n$/],
  ['clusterinfo-README-1', /^\d+\n/],
  ['memberlist-README-1', /^1 there\n$/],
]

/** Every document with examples, with a short name for its examples. */
function documents(): Map<string, string> {
  const found = new Map([['README', 'README.md']])
  for (const name of readdirSync(path.join(repository, 'packages'))) {
    const readme = `packages/${name}/README.md`
    if (existsSync(path.join(repository, readme))) found.set(`${name}-README`, readme)
  }
  const guides = path.join(repository, 'docs/guides')
  for (const name of readdirSync(guides, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.md')) continue
    found.set(`${path.dirname(name)}-${path.basename(name, '.md')}`, `docs/guides/${name}`)
  }
  for (const name of readdirSync(path.join(repository, REFERENCE))) {
    found.set(`reference-${path.basename(name, '.md')}`, `${REFERENCE}/${name}`)
  }
  return found
}

function examplesIn(document: string): string[] {
  const text = readFileSync(path.join(repository, document), 'utf8')
  const blocks = [...text.matchAll(/^```(?:ts|js|typescript|javascript)\n(.*?)^```/gms)]
  const examples = blocks.map(([, code]) => code!)
  if (!document.startsWith(REFERENCE)) return examples
  // The other blocks on these pages are signatures, and the examples leave out the import of the class the page is
  // about.
  return examples.filter((code) => code.includes('= new ')).map((code) => REFERENCE_IMPORT + code)
}

/** Installs the tarballs into a project. Packages of others are linked from this repository. */
async function install(project: string, folder: TempFolder): Promise<void> {
  symlinkSync(path.join(repository, 'node_modules'), folder.at('node_modules'))
  const tarballs = folder.at('tarballs')
  mkdirSync(tarballs)
  await packAll(tarballs)
  for (const name of readdirSync(tarballs)) {
    const tarball = path.join(tarballs, name)
    const unpacked = `${tarball}.d`
    mkdirSync(unpacked)
    execFileSync('tar', ['-xzf', tarball, '-C', unpacked, '--strip-components=1'])
    const manifest = readFileSync(path.join(unpacked, 'package.json'), 'utf8')
    const { name: imported } = JSON.parse(manifest) as { readonly name: string }
    const place = path.join(project, 'node_modules', imported)
    mkdirSync(path.dirname(place), { recursive: true })
    execFileSync('mv', [unpacked, place])
  }
}

void suite('the examples of the documentation', () => {
  const folder = new TempFolder('examples')
  const project = folder.at('app')
  let cluster: ChildProcess | undefined

  before(async () => {
    mkdirSync(path.join(project, 'data'), { recursive: true })
    await install(project, folder)
    writeFileSync(path.join(project, 'package.json'), '{ "type": "module" }')
    writeFileSync(
      path.join(project, 'tsconfig.json'),
      JSON.stringify({ compilerOptions: COMPILER_OPTIONS, include: ['*.ts'] }),
    )
    for (const name of readdirSync(granted)) {
      copyFileSync(path.join(granted, name), path.join(project, name))
    }
    for (const [name, document] of documents()) {
      for (const [i, code] of examplesIn(document).entries()) {
        // `export {}` makes it a module, whatever is in it.
        writeFileSync(path.join(project, `${name}-${i + 1}.ts`), `${code}\nexport {}\n`)
      }
    }
  })

  after(async () => {
    if (cluster?.exitCode === null) {
      cluster.kill()
      await once(cluster, 'exit')
    }
    folder[Symbol.dispose]()
  })

  void test('are right in strict mode', () => {
    const compiler = path.join(repository, 'node_modules/typescript/bin/tsc')
    const args = [compiler, '-p', project]
    const { stdout, status } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    assert.equal(status, 0, stdout)
  })

  void test('do what they say', async () => {
    const tsq = path.join(project, 'node_modules/tsq/bin/tsq.js')
    const args = [tsq, 'up', '--base-port=0', '--nsqadmin=false', `--data=${folder.at('cluster')}`]
    cluster = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
    let said = ''
    cluster.stdout!.on('data', (bytes: Buffer) => (said += bytes.toString()))
    await until('the cluster is up', () => said.includes('tsq pub'), { timeoutMs: 60_000 })
    const nsqd = / nsqd-1 +tcp (\S+)/.exec(said)![1]!
    const lookupd = / nsqlookupd-1 .*http:\/\/(\S+)/.exec(said)![1]!
    const prelude = `globalThis.bill = async ({ id }) => console.log('billed', id)\n`
    for (const [example, output] of PRINTED) {
      const file = path.join(project, 'out', `${example}.js`)
      const code = readFileSync(file, 'utf8')
      const here = code
        .replaceAll(/127\.0\.0\.1:4.50\b/g, nsqd)
        .replaceAll(/127\.0\.0\.1:4.61\b/g, lookupd)
      writeFileSync(file, prelude + here)
      await runExample(file, output)
    }
  })

  async function runExample(file: string, output: RegExp): Promise<void> {
    // An example that is itself a test must not report to this test runner.
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
    const child = spawn(process.execPath, [file], { cwd: project, env, stdio: 'pipe' })
    const printed = { out: '', err: '' }
    child.stdout.on('data', (bytes: Buffer) => (printed.out += bytes.toString()))
    child.stderr.on('data', (bytes: Buffer) => (printed.err += bytes.toString()))
    const ended = once(child, 'close')
    const isDone = (): boolean =>
      child.exitCode !== null || (printed.out !== '' && output.test(printed.out))
    try {
      await until(`${file} prints ${output.source}`, isDone, { timeoutMs: 20_000 })
    } finally {
      // Consumers run until they are stopped.
      child.kill()
      await ended
    }
    assert.equal(printed.err, '', `${file}: ${printed.err}`)
    assert.match(printed.out, output, file)
    assert.ok(child.exitCode === 0 || child.signalCode === 'SIGTERM', `${file}: ${child.exitCode}`)
  }
})
