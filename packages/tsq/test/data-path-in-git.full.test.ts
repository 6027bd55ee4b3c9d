import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { commandMissing, TempFolder } from '@tsq/testing'

import { openBroker, Producer } from '../src/index.ts'

const withGit = { skip: commandMissing('git', 'apt-get install git') }

/** The files that `git add .` would add. */
function visibleIn(project: TempFolder): string[] {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: project.path, encoding: 'utf8', stdio: 'pipe' })
  git('init')
  return git('ls-files', '--others', '--exclude-standard').split('\n').filter(Boolean)
}

async function publishEmbedded(dataPath: string): Promise<void> {
  await using broker = await openBroker({ dataPath, maxMsgSize: 5_000 })
  await using producer = new Producer({ nsqd: broker })
  await producer.publish('orders', 'private')
}

async function publishToNsqd(dataPath: string): Promise<void> {
  const address = '127.0.0.1:0'
  await using nsqd = await Nsqd.start({ dataPath, tcpAddress: address, httpAddress: address })
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  await producer.publish('orders', 'private')
}

for (const publish of [publishEmbedded, publishToNsqd]) {
  test(`${publish.name}: a data folder ignores itself`, withGit, async () => {
    using project = new TempFolder('project')
    writeFileSync(project.at('app.js'), '')
    mkdirSync(project.at('data'))
    await publish(project.at('data'))
    assert.deepEqual(visibleIn(project), ['app.js'])
    // As after a power cut.
    writeFileSync(project.at('data', '.gitignore'), '')
    await publish(project.at('data'))
    assert.deepEqual(visibleIn(project), ['app.js'])
  })

  test(
    `${publish.name}: in a project's own folder, only the topics are hidden`,
    withGit,
    async () => {
      using project = new TempFolder('project')
      writeFileSync(project.at('app.js'), '')
      writeFileSync(project.at('.gitignore'), 'node_modules\n')
      await publish(project.path)
      const visible = visibleIn(project)
      assert.ok(visible.includes('app.js'))
      assert.deepEqual(
        visible.filter((name) => name.startsWith('topics/')),
        [],
      )
      assert.equal(readFileSync(project.at('.gitignore'), 'utf8'), 'node_modules\n')
    },
  )
}

test('the current folder is not ignored, even while it is empty', async (t) => {
  using project = new TempFolder('project')
  const before = process.cwd()
  process.chdir(project.path)
  t.after(() => process.chdir(before))
  await publishToNsqd('')
  assert.equal(existsSync(project.at('.gitignore')), false)
  assert.equal(existsSync(project.at('topics', '.gitignore')), true)
})
