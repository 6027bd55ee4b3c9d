// Runs the README's commands in order, and then its programs, all unchanged.
// A network namespace keeps their default ports off the host.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { LINUX_ONLY, missingTool, TempFolder } from '@tsq/testing'

import { README_EXAMPLES } from './examples.ts'
import { codeBlocks, read, repository } from './markdown.ts'

/** The PID namespace ends every daemon together with the shell. */
const UNSHARE = ['--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc']
/** `.ci/run` runs the tests, and `interop/install` the install lines. */
const RUN_ELSEWHERE = /^npm (?:test|pack|install)\b.*$/gm
const START = `npm start > up.log &
until grep -q 'tsq pub' up.log; do kill -0 $!; sleep 0.1; done`
/** Each program runs until it has printed something. */
const PROGRAMS = `for name in jobs events; do
  node $name.mjs > $name.log 2>&1 &
  until [ -s $name.log ]; do kill -0 $!; sleep 0.1; done
  kill $!
done`
const INSPECT = `node dist/tsq/bin/tsq.js status
curl -sf http://127.0.0.1:4171/ping
curl -sf 'http://127.0.0.1:4151/topic/settings?topic=orders'`

function namespacesMissing(): string | false {
  const { status } = spawnSync('unshare', [...UNSHARE, 'ip', 'link', 'set', 'lo', 'up'])
  const how = 'apt-get install util-linux iproute2, and allow unprivileged user namespaces'
  return status !== 0 && missingTool('a working unshare', how)
}

const skip = LINUX_ONLY || namespacesMissing()

test("the README's commands and programs run as printed", { skip }, () => {
  // A checkout that is already built, so that the cluster's data stays out of the real one.
  using checkout = new TempFolder('readme')
  for (const folder of ['node_modules', 'packages', 'companions', 'dist']) {
    symlinkSync(path.join(repository, folder), checkout.at(folder))
  }
  const { name, exports, scripts } = JSON.parse(read('package.json')) as {
    name: string
    exports: object
    scripts: { start: string }
  }
  const manifest = { name, exports, scripts: { start: scripts.start, build: 'true' } }
  writeFileSync(checkout.at('package.json'), JSON.stringify(manifest))
  for (const text of [...codeBlocks('README.md', 'js'), ...codeBlocks('README.md', 'toml')]) {
    writeFileSync(checkout.at(/^(?:\/\/|#) (\S+)/.exec(text)![1]!), text)
  }

  const commands = codeBlocks('README.md', 'sh')
    .join('')
    .replaceAll(RUN_ELSEWHERE, '')
    .replace(/^npm start *(?:#.*)?$/m, () => START)
  const script = ['ip link set lo up', commands, PROGRAMS, INSPECT].join('\n')
  const { status, stdout, stderr } = spawnSync('unshare', [...UNSHARE, 'bash', '-euc', script], {
    cwd: checkout.path,
    env: { ...process.env, npm_config_offline: 'true', npm_config_update_notifier: 'false' },
    encoding: 'utf8',
    timeout: 180_000,
    killSignal: 'SIGKILL',
  })
  assert.equal(status, 0, stdout + stderr)
  assert.match(stdout, /"dedupe_by":"json:\/id"/)
  assert.match(stdout, /"max_attempts":5/)
  assert.match(stdout, /"retain_for":"7d"/)
  assert.match(readFileSync(checkout.at('jobs.log'), 'utf8'), README_EXAMPLES[0]!.prints)
  assert.match(readFileSync(checkout.at('events.log'), 'utf8'), README_EXAMPLES[1]!.prints)
})

test("the README's install lines are those of the guide, and its job prints what it shows", () => {
  const lines = codeBlocks('README.md', 'sh').find((block) => block.startsWith('npm pack'))!
  assert.ok(codeBlocks('docs/guides/start/install.md', 'sh')[0]!.startsWith(lines))
  assert.match(codeBlocks('README.md', 'text')[0]!, README_EXAMPLES[0]!.prints)
})
