// Runs the walk over the Python library's classes, methods and parameters, which needs no server and no package.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'

import { missingTool, REPOSITORY } from '@tsq/testing'

const LIBRARY = path.join(REPOSITORY, 'clients/python')
const OLDEST_MINOR = 15

function pythonMissing(): string | false {
  const { stdout } = spawnSync('python3', ['--version'], { encoding: 'utf8' })
  const minor = Number(/^Python 3\.(\d+)/.exec(stdout)?.[1] ?? 0)
  return minor < OLDEST_MINOR && missingTool(`Python 3.${OLDEST_MINOR}`, 'see https://python.org')
}

test('no call of the Python library ignores what it was given', { skip: pythonMissing() }, () => {
  // With -S, no installed package is found, which includes another release of the library.
  const { status, stderr } = spawnSync('python3', ['-B', '-S', '-m', 'unittest', 'test_walk'], {
    cwd: path.join(LIBRARY, 'tests'),
    env: { ...process.env, PYTHONPATH: path.join(LIBRARY, 'src') },
    encoding: 'utf8',
  })
  assert.equal(status, 0, stderr)
  assert.match(stderr, /^Ran [1-9]\d* tests/m)
})
