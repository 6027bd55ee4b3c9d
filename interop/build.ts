// Builds what the tests run against: NSQ's own programs and ours on go-nsq, nats-server, a Python environment
// with pynsq, and nsqjs. Each lands in the cache under a hash of what it was made from, by a rename
// at the very end, so test files may build at the same time and a half-made one is never used.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readdir, readFile, rename, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { cacheFolder, interopFolder, repositoryFolder } from './folders.ts'

const run = promisify(execFile)
const BUILD_TIMEOUT_MS = 10 * 60_000
const PROBE_TIMEOUT_MS = 10_000
/** Debug information only slows the build. All builds use the same flags, so that they share Go's cache. */
export const GO_BUILD = [
  'build',
  '-trimpath',
  '-buildvcs=false',
  '-gcflags=all=-dwarf=false',
  '-ldflags=-w',
]

/** A required tool (Go, Python, Java, npm) is not installed. Its tests are skipped outside CI. */
export class ToolMissingError extends Error {
  override readonly name = 'ToolMissingError'
  readonly code = 'TOOL_MISSING'
}

/** NSQ's programs by name, and where each is found in its module. */
const referencePackages = {
  nsqd: 'apps/nsqd',
  nsqlookupd: 'apps/nsqlookupd',
  nsqadmin: 'apps/nsqadmin',
  nsq_stat: 'apps/nsq_stat',
  nsq_tail: 'apps/nsq_tail',
  nsq_to_file: 'apps/nsq_to_file',
  nsq_to_http: 'apps/nsq_to_http',
  nsq_to_nsq: 'apps/nsq_to_nsq',
  to_nsq: 'apps/to_nsq',
  bench_reader: 'bench/bench_reader',
  bench_writer: 'bench/bench_writer',
} as const

export type ReferenceName = keyof typeof referencePackages

/** Builds a program of NSQ 1.3.0 unless it is built already, and gives its path. */
export function buildReference(name: ReferenceName): Promise<string> {
  return buildGo(name, `github.com/nsqio/nsq/${referencePackages[name]}`)
}

/** Builds the scenario on go-nsq and gives its path. */
export function buildGoScenario(): Promise<string> {
  return buildGo('scenario', './scenario')
}

/** Builds the exchange on go-nsq and gives its path. */
export function buildGoExchange(): Promise<string> {
  return buildGo('exchange', './exchange')
}

/** Builds the go-nsq worker and returns its path. */
export function buildGoWorker(): Promise<string> {
  return buildGo('worker', './worker')
}

/** Builds the program that runs scenarios with the Go library, and returns its path. */
export async function buildGoDriver(): Promise<string> {
  const library = await hashFiles(join(repositoryFolder, 'clients', 'go'))
  return buildGo(`driver-${library}`, '.', 'libraries/drivers')
}

/** Builds the program that shows the Go library's features for events, and returns its path. */
export async function buildGoEventProgram(): Promise<string> {
  const library = await hashFiles(join(repositoryFolder, 'clients', 'go'))
  return buildGo(`events-${library}`, '.', 'libraries/events')
}

/** Builds a program of one file, with the pinned go-nsq, and returns its path beside that file. */
export async function buildGoFile(file: string): Promise<string> {
  await probe('go', ['version'], 'Go')
  const output = file.replace(/\.go$/, '')
  const args = [...GO_BUILD, '-mod=readonly', '-o', output, file]
  const env = { ...process.env, CGO_ENABLED: '0' }
  await run('go', args, { cwd: join(interopFolder, 'go'), env, timeout: BUILD_TIMEOUT_MS })
  return output
}

/** Builds nats-server 2.15.4 and gives its path. */
export function buildNatsServer(): Promise<string> {
  return buildGo('nats-server', 'github.com/nats-io/nats-server/v2', 'nats-server')
}

/** Versions of Go's memberlist: the present one, and the one that many old programs have. */
export type MemberlistVersion = '0.7.0' | '0.1.5'

/** Builds a member on HashiCorp's memberlist and gives its path. */
export function buildGoMember(version: MemberlistVersion): Promise<string> {
  const flags = version === '0.1.5' ? ['-modfile=old.mod'] : []
  return buildGo(`member-${version}`, '.', 'memberlist/go', flags)
}

async function buildGo(
  name: string,
  importPath: string,
  module = 'go',
  flags: readonly string[] = [],
): Promise<string> {
  const folder = join(interopFolder, module)
  const env = { ...process.env, GOFLAGS: '-mod=readonly', CGO_ENABLED: '0' }
  const version = await probe('go', ['env', 'GOVERSION', 'GOOS', 'GOARCH'], 'Go')
  const key = await hashFiles(folder, version)
  return makeOnce(join(cacheFolder, `go-${key}`, name), async (output) => {
    const args = [...GO_BUILD, ...flags, '-o', output, importPath]
    await run('go', args, { cwd: folder, env, timeout: BUILD_TIMEOUT_MS })
  })
}

/** Makes a Python environment with the pinned requirements and gives its interpreter's path. */
export function buildPython(): Promise<string> {
  return buildPythonWith(join(interopFolder, 'python', 'requirements.txt'))
}

/** An environment that also has snappy, a native module that is not available everywhere. */
export async function buildPythonWithSnappy(): Promise<string> {
  await buildPython()
  try {
    return await buildPythonWith(join(interopFolder, 'python', 'requirements-snappy.txt'))
  } catch (cause) {
    throw new ToolMissingError("python-snappy can't be installed on this machine.", { cause })
  }
}

/** Creates an environment with Stream's Python client and returns its interpreter's path. */
export function buildPythonForFeeds(): Promise<string> {
  return buildPythonWith(join(interopFolder, 'feeds', 'requirements.txt'))
}

const LIBRARY_TEST_REQUIREMENTS = join(repositoryFolder, 'clients/python/requirements-test.txt')

/** Creates an environment for the Python library's tests, and returns its interpreter's path. */
export function buildPythonForLibrary(): Promise<string> {
  return buildPythonWith(LIBRARY_TEST_REQUIREMENTS)
}

/** The same with the oldest Django that the library supports. */
export function buildPythonWithOldestDjango(): Promise<string> {
  const django = join(repositoryFolder, 'clients/python/requirements-oldest-django.txt')
  return buildPythonWith(LIBRARY_TEST_REQUIREMENTS, django)
}

/**
 * Installs each line of the Python library's requirements-versions.txt into a folder of its own, and
 * returns their parent. Putting one on the path is much cheaper than an environment for each.
 */
export async function installPythonVersions(): Promise<string> {
  const python = await buildPythonForLibrary()
  const file = join(repositoryFolder, 'clients/python/requirements-versions.txt')
  const lines = (await readFile(file, 'utf8')).split('\n').filter((line) => /^\w/.test(line))
  return makeOnce(join(cacheFolder, `versions-${hash(python, ...lines)}`), async (output) => {
    for (const line of lines) {
      const packages = line.split(' ')
      const options = ['--quiet', '--no-deps', `--target=${join(output, packages[0]!)}`]
      const install = ['-m', 'pip', 'install', ...options, ...packages]
      await run(python, install, { timeout: BUILD_TIMEOUT_MS })
    }
  })
}

/** Installs a linter for Dockerfiles and gives its path. */
export async function installHadolint(): Promise<string> {
  const python = await buildPythonWith(join(interopFolder, 'python', 'requirements-hadolint.txt'))
  return join(dirname(python), 'hadolint')
}

/**
 * Creates an environment from files of pinned requirements, and returns its interpreter's path.
 * A later file replaces the versions of an earlier one.
 */
export async function buildPythonWith(...files: string[]): Promise<string> {
  const probeCode = 'import sys, venv, ensurepip; print(sys.version, sys.prefix)'
  const version = await probe('python3', ['-c', probeCode], 'Python 3 with venv')
  const key = hash(version, ...(await Promise.all(files.map((file) => readFile(file, 'utf8')))))
  const folder = await makeOnce(join(cacheFolder, `python-${key}`), async (output) => {
    await run('python3', ['-m', 'venv', output], { timeout: BUILD_TIMEOUT_MS })
    for (const file of files) {
      const install = ['-m', 'pip', 'install', '--quiet', '--requirement', file]
      await run(join(output, 'bin', 'python'), install, { timeout: BUILD_TIMEOUT_MS })
    }
  })
  return join(folder, 'bin', 'python')
}

/** An environment for the test suites of third-party clients. */
export function buildPythonForSuites(): Promise<string> {
  return buildPythonWith(join(interopFolder, 'python', 'requirements-suites.txt'))
}

/** Fetches the source package of a version from PyPI and gives the folder it is unpacked in. */
export async function fetchPythonSource(name: string, version: string): Promise<string> {
  const python = await buildPythonForSuites()
  return makeOnce(join(cacheFolder, `source-${name}-${version}`), async (output) => {
    await mkdir(output)
    const options = ['--quiet', '--no-deps', `--no-binary=${name}`, `--dest=${output}`]
    const download = ['-m', 'pip', 'download', ...options, `${name}==${version}`]
    await run(python, download, { timeout: BUILD_TIMEOUT_MS })
    const archive = join(output, `${name}-${version}.tar.gz`)
    await run('tar', ['-xzf', archive, '-C', output, '--strip-components=1'])
  })
}

/** Fetches nsq-j with its dependencies, and returns the command that runs a Java source file with them. */
export async function buildJava(): Promise<string[]> {
  await probe('javac', ['-version'], 'A JDK')
  await probe('mvn', ['--version'], 'Maven')
  const pom = join(interopFolder, 'java', 'pom.xml')
  const key = hash(await readFile(pom, 'utf8'))
  const folder = await makeOnce(join(cacheFolder, `java-${key}`), async (output) => {
    const args = ['-B', '-q', '-f', pom, 'dependency:copy-dependencies']
    await run('mvn', [...args, `-DoutputDirectory=${output}`], { timeout: BUILD_TIMEOUT_MS })
  })
  return ['java', '-cp', join(folder, '*')]
}

/** Installs nsqjs beside the tests, from the lockfile, unless that version is there already. */
export async function installNsqjs(): Promise<void> {
  const wanted = (await readPackage(join(interopFolder, 'package.json'))).dependencies?.['nsqjs']
  const modules = join(interopFolder, 'node_modules')
  const installed = join(modules, 'nsqjs', 'package.json')
  if (existsSync(modules)) {
    if (existsSync(installed) && (await readPackage(installed)).version === wanted) return
    await rm(modules, { recursive: true, force: true })
  }
  await probe('npm', ['--version'], 'npm')
  // Run in place, `npm ci` would delete what a parallel test file has just installed.
  await makeOnce(modules, async (output) => {
    const cwd = dirname(output)
    for (const name of ['.npmrc', 'package.json', 'package-lock.json']) {
      await copyFile(join(interopFolder, name), join(cwd, name))
    }
    await run('npm', ['ci', '--ignore-scripts'], { cwd, timeout: BUILD_TIMEOUT_MS })
  })
}

/** Installs nsqjs, and makes sure that its optional snappy came along and loads. */
export async function installNsqjsWithSnappy(): Promise<void> {
  await installNsqjs()
  try {
    createRequire(join(interopFolder, 'nsqjs', 'exchange.js'))('snappystream')
  } catch (cause) {
    throw new ToolMissingError("snappystream can't be installed on this machine.", { cause })
  }
}

/** Installs BullMQ from its lockfile, and returns the path from which to require it. */
export async function installBullMq(): Promise<string> {
  const source = join(interopFolder, 'bullmq')
  const key = hash(await readFile(join(source, 'package-lock.json'), 'utf8'))
  const folder = await makeOnce(join(cacheFolder, `bullmq-${key}`), async (cwd) => {
    await mkdir(cwd)
    for (const name of ['package.json', 'package-lock.json']) {
      await copyFile(join(source, name), join(cwd, name))
    }
    const args = ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit']
    await run('npm', args, { cwd, timeout: BUILD_TIMEOUT_MS })
  })
  return join(folder, 'node_modules', 'bullmq')
}

interface PackageFile {
  readonly version?: string
  readonly dependencies?: Readonly<Record<string, string>>
}

async function readPackage(path: string): Promise<PackageFile> {
  const file: PackageFile = JSON.parse(await readFile(path, 'utf8'))
  return file
}

async function probe(command: string, args: string[], what: string): Promise<string> {
  try {
    return (await run(command, args, { timeout: PROBE_TIMEOUT_MS })).stdout
  } catch (cause) {
    const sentence = `${what} isn't on this machine (\`${command}\` does not run).`
    throw new ToolMissingError(sentence, { cause })
  }
}

/** Lets `make` write a file or folder under a temporary name and moves it into place. */
export async function makeOnce(
  path: string,
  make: (output: string) => Promise<void>,
): Promise<string> {
  if (existsSync(path)) return path
  await mkdir(dirname(path), { recursive: true })
  const work = await mkdtemp(join(dirname(path), '.making-'))
  try {
    const output = join(work, basename(path))
    await make(output)
    await rename(output, path)
  } catch (error) {
    // Another process built it in the meantime: a folder cannot be renamed over a non-empty one.
    if (!existsSync(path)) throw error
  } finally {
    await rm(work, { recursive: true, force: true })
  }
  return path
}

async function hashFiles(folder: string, ...more: string[]): Promise<string> {
  const names = await readdir(folder, { recursive: true })
  const files = names.filter((name) => /\.(go|mod|sum)$/.test(name)).toSorted()
  const texts = await Promise.all(files.map((name) => readFile(join(folder, name), 'utf8')))
  return hash(...more, ...files, ...texts)
}

function hash(...parts: string[]): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 12)
}

function isReferenceName(name: string): name is ReferenceName {
  return Object.hasOwn(referencePackages, name)
}

function buildProgram(name: string): Promise<string> {
  if (name === 'nats-server') return buildNatsServer()
  if (name === 'go-driver') return buildGoDriver()
  if (name === 'python-dev')
    return buildPythonWith(join(repositoryFolder, 'clients/python/requirements-dev.txt'))
  if (name === 'python-versions') return installPythonVersions()
  if (name === 'python-bench')
    return buildPythonWith(join(repositoryFolder, 'bench/libraries/requirements.txt'))
  if (isReferenceName(name)) return buildReference(name)
  const known = [
    'nats-server',
    'go-driver',
    'python-dev',
    'python-versions',
    'python-bench',
    ...Object.keys(referencePackages),
  ].join(', ')
  throw new Error(`no such program: ${name}; there are ${known}`)
}

async function buildGoPeers(): Promise<void> {
  for (const name of Object.keys(referencePackages)) console.log(await buildProgram(name))
  console.log(await buildGoScenario())
  console.log(await buildGoExchange())
  console.log(await buildGoWorker())
  console.log(await buildGoDriver())
  console.log(await buildGoEventProgram())
  console.log(await buildNatsServer())
  console.log(await buildGoMember('0.7.0'))
  console.log(await buildGoMember('0.1.5'))
}

async function installOtherPeers(): Promise<void> {
  console.log(await buildPython())
  console.log(await buildPythonForFeeds())
  console.log(await buildPythonForLibrary())
  console.log(await installBullMq())
  await installNsqjs()
  console.log(await installPythonVersions())
  console.log(await buildPythonWithOldestDjango())
}

/** `node dist/build.js [name…]` builds the named programs, or everything, and says where. */
async function main(names: string[]): Promise<void> {
  for (const name of names) console.log(await buildProgram(name))
  if (names.length > 0) return
  await Promise.all([buildGoPeers(), installOtherPeers()])
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    await main(process.argv.slice(2))
  } catch (error) {
    console.error(error instanceof Error ? error.message : error)
    process.exitCode = 1
  }
}
