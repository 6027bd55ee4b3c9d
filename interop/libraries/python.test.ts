// Runs the Python library's own tests, with a database for those that need one.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'

import { envWithoutExtraCertificates, scriptOf } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import {
  buildPythonForLibrary,
  buildPythonWithOldestDjango,
  installPythonVersions,
} from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

async function pytest(t: TestContext, python: string, ...selection: string[]): Promise<void> {
  const versions = await installPythonVersions()
  await using postgres = await TestPostgres.start()
  // The tests mostly wait, so several run at once.
  const args = ['-m', 'pytest', '-q', '--tb=short', '-p', 'no:cacheprovider', '-n3', ...selection]
  const { stdout } = await promisify(execFile)(python, args, {
    cwd: join(repositoryFolder, 'clients/python'),
    env: {
      ...envWithoutExtraCertificates(),
      TSQ_E2E_BIN: dirname(scriptOf('nsqd')),
      TSQ_TEST_POSTGRES: postgres.url,
      TSQ_TEST_VERSIONS: versions,
    },
    signal: t.signal,
  }).catch((error: Error & { stdout?: string }) => assert.fail(`${error.message}${error.stdout}`))
  assert.doesNotMatch(stdout, /skipped/)
}

const options = { skip: postgresMissing(), timeout: 600_000 }

test("the Python library's tests pass", options, async (t) => {
  const python = await prepareOrSkip(t, buildPythonForLibrary)
  if (python !== undefined) await pytest(t, python)
})

test('its tests for Django pass with the oldest supported Django', options, async (t) => {
  const python = await prepareOrSkip(t, buildPythonWithOldestDjango)
  if (python !== undefined) await pytest(t, python, '-k', 'django')
})
