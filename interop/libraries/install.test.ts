// Installs each library with the manual's commands, and runs its example.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { NsqdProcess, TempFolder } from '@tsq/testing'
import { Queue } from 'tsq'

import { GO_BUILD } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { buildDriver, LANGUAGES, WorkerProcess } from './driver.ts'

const read = (name: string): string => readFileSync(join(repositoryFolder, name), 'utf8')
const GUIDE = read('docs/guides/start/install.md')
const SOURCES = { 'a clone': GUIDE, 'a git URL': read('docs/reference/python-and-go.md') }
const EXAMPLES = ['worker.py', 'worker.go']

test('the guide prints the examples', () => {
  const firstJob = read('docs/guides/build/jobs.md')
  for (const name of EXAMPLES)
    assert.ok(firstJob.includes(read(`examples/http-workers/${name}`)), name)
})

test('the libraries install and run their examples', { timeout: 300_000 }, async (t) => {
  if (!(await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver))))) return
  using folder = new TempFolder('install')
  const env = {
    ...process.env,
    TSQ: folder.at('tsq'),
    TSQ_URL: `file://${folder.at('tsq')}`,
    // Go asks for https, which git rewrites to the file URL.
    GIT_ALLOW_PROTOCOL: 'file:https',
    GIT_CONFIG_GLOBAL: folder.at('gitconfig'),
    GOENV: folder.at('goenv'),
    GOMODCACHE: folder.at('modules'),
    GOFLAGS: '-modcacherw',
    GOPROXY: 'off',
    GOPRIVATE: undefined,
    GONOPROXY: undefined,
    GONOSUMDB: undefined,
    CGO_ENABLED: '0',
  }
  const shell = (cwd: string, ...lines: string[]) =>
    promisify(execFile)('sh', ['-ec', lines.join('\n')], { cwd, env, signal: t.signal })
  // A repository of its own has the working tree's libraries, whether or not they are committed.
  cpSync(join(repositoryFolder, 'clients'), folder.at('tsq/clients'), { recursive: true })
  await shell(
    env.TSQ,
    'git init',
    'git add .',
    'git -c user.name=t -c user.email=t@example.com commit -m t',
  )
  await shell(folder.path, 'python3 -m venv venv')
  await using nsqd = await NsqdProcess.start()
  await using mail = new Queue('mail', { connection: nsqd.httpAddress })

  for (const [source, page] of Object.entries(SOURCES)) {
    await t.test(`from ${source}`, async () => {
      const app = folder.at(source)
      mkdirSync(app)
      for (const name of EXAMPLES) {
        const example = read(`examples/http-workers/${name}`)
        writeFileSync(join(app, name), example.replace('127.0.0.1:4151', nsqd.httpAddress))
      }
      const [python, go] = [...page.matchAll(/```sh\n(?!npm )(.*?)```/gs)].map(
        ([, commands]) => commands!,
      )
      await shell(app, 'go mod init app', go!, 'go mod tidy', `go ${GO_BUILD.join(' ')}`)
      await shell(app, '. ../venv/bin/activate', 'pip uninstall -y tsq-client', python!)
      const located = await shell(app, '../venv/bin/python -c "import tsq; print(*tsq.__path__)"')
      assert.ok(existsSync(join(located.stdout.trim(), 'py.typed')))

      for (const command of [
        [join(app, 'app')],
        [folder.at('venv/bin/python'), join(app, 'worker.py')],
      ]) {
        const { id } = await mail.add({ to: 'ann@example.com' })
        using worker = new WorkerProcess(command, join(app, id))
        await worker.logged('mail to ann@example.com')
        await worker.stop()
        assert.match(worker.output, /^.*\n$/)
        assert.equal((await mail.find(id))?.outcome, 'completed')
      }
    })
  }
})
