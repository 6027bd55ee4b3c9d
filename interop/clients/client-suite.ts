// Runs the test suite of a third-party client, which starts nsqd and nsqlookupd from the PATH: first NSQ's, then ours.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cp, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { suite, test, type TestContext } from 'node:test'
import { envWithoutExtraCertificates } from '@tsq/testing'
import { buildPythonForSuites, buildReference, fetchPythonSource } from '../build.ts'
import { interopFolder, repositoryFolder } from '../folders.ts'
import { nsqdBinaries } from '../daemons/nsqd.ts'
import type { Binary } from '../daemons/command.ts'
import { takePorts } from '../daemons/ports.ts'
import { prepareOrSkip } from '../skip.ts'

/** Nearly every test starts daemons of its own, so a busy machine needs minutes. Below the runner's limit, so that the output is shown. */
const TIMEOUT_MS = 13 * 60_000

interface ClientSuite {
  readonly name: string
  readonly version: string
  /** How many of its tests pass with NSQ 1.3.0, which is all of them. */
  readonly passes: number
  /** Ours, where the source package lacks the fixtures. */
  readonly fixtures?: string
}

export function testClientSuite(clientSuite: ClientSuite): void {
  const { name, version, passes } = clientSuite
  void suite(`the test suite of ${name} ${version}`, { concurrency: true }, () => {
    for (const binary of ['reference', 'ours'] as const) {
      void test(`passes with ${nsqdBinaries[binary]}`, async (t) => {
        const prepared = await prepareOrSkip(t, async () => ({
          python: await buildPythonForSuites(),
          source: await unpack(t, clientSuite),
          programs: await programsOf(binary),
        }))
        if (prepared === undefined) return
        const output = await runPytest(prepared)
        assert.match(output, new RegExp(`^=+ ${passes} passed in `, 'm'), output)
      })
    }
  })
}

/** The folder with the commands `nsqd` and `nsqlookupd`. */
async function programsOf(binary: Binary): Promise<string> {
  if (binary === 'ours') return join(repositoryFolder, 'node_modules', '.bin')
  await buildReference('nsqlookupd')
  return dirname(await buildReference('nsqd'))
}

/** A copy of the client's source package, with NSQ's ports replaced by free ones. */
async function unpack(t: TestContext, { name, version, fixtures }: ClientSuite): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), `tsq-interop-${name}-`))
  t.after(() => rm(folder, { recursive: true, force: true }))
  await cp(await fetchPythonSource(name, version), folder, { recursive: true })
  if (fixtures !== undefined) {
    await cp(join(interopFolder, 'python', fixtures), join(folder, 'tests', 'conftest.py'))
  }
  const withPorts = await takePorts()
  const files = (await readdir(folder, { recursive: true })).filter((file) => file.endsWith('.py'))
  for (const file of files.map((found) => join(folder, found))) {
    await writeFile(file, withPorts(await readFile(file, 'utf8')))
  }
  return folder
}

/** The output of pytest, with full failure details. */
function runPytest(prepared: {
  readonly python: string
  readonly source: string
  readonly programs: string
}): Promise<string> {
  const { python, source: cwd, programs } = prepared
  const path = [programs, dirname(process.execPath), process.env['PATH']].join(delimiter)
  const env = { ...envWithoutExtraCertificates(), PATH: path }
  // Interrupted, pytest still stops what its tests started.
  const options = { cwd, env, timeout: TIMEOUT_MS, killSignal: 'SIGINT' } as const
  const args = ['-m', 'pytest', '-v', '-W', 'ignore', '-p', 'no:cacheprovider', 'tests']
  return new Promise((resolve) => {
    execFile(python, args, options, (_error, stdout, stderr) => resolve(stdout + stderr))
  })
}
