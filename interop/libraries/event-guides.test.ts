// Runs the tabs of the guides to the event bus as they are printed, in Node, Python and Go.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'

import { buildGoDriver, buildPythonForLibrary, GO_BUILD } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { PATIENT, WorkerProcess } from './driver.ts'

const execute = promisify(execFile)

interface Step {
  readonly page: string
  /** A topic and a body, which are published first. */
  readonly given?: readonly [topic: string, body: string]
  /** What a consumer prints. */
  readonly prints?: RegExp
  /** A route of nsqd, and what it shows afterwards. */
  readonly shows?: readonly [route: string, pattern: RegExp]
}

const stats = (topic: string): string => `/stats?format=json&topic=${topic}`

/** One for each group of tabs, in the order of each page. They share one nsqd. */
const STEPS: readonly Step[] = [
  { page: 'events', shows: [stats('shop'), /"channel_name":"billing","depth":6,/] },
  { page: 'events', prints: /^2 refund\.issued$.*^1 order\.paid\n1 refund\.issued$/ms },
  { page: 'events', shows: [stats('payments'), /^(?=.*"audit")(?=.*"billing")/] },
  { page: 'publish', shows: [stats('invoices'), /"message_count":1,/] },
  { page: 'publish', prints: /total\W+250/, shows: [stats('invoices'), /"finish_count":1,/] },
  { page: 'publish', prints: /^c7 order-17 web$/m, shows: [stats('books'), /"finish_count":1,/] },
  { page: 'publish', given: ['books', 'a'], shows: [stats('audits'), /"message_count":1,/] },
  {
    page: '../../reference/producers-and-consumers',
    given: ['sales', '{"total":7}'],
    prints: /^sum 7$/m,
  },
]
const PAGES = [...new Set(STEPS.map(({ page }) => page))]

function read(page: string): string {
  return readFileSync(join(repositoryFolder, 'docs/guides/build', `${page}.md`), 'utf8')
}

/** The code in one position of each group of tabs. */
function tabs(position: number, address: string): string[] {
  const groups = PAGES.flatMap((page) => read(page).match(/<!-- tabs -->.*?<!-- \/tabs -->/gs)!)
    // guides.test.ts runs those about jobs.
    .filter((group) => !group.includes('new Queue('))
  assert.equal(groups.length, STEPS.length)
  return groups.map((group) => {
    const [, code] = [...group.matchAll(/^```\w+\n(.*?)^```$/gms)][position]!
    return code!.replaceAll('127.0.0.1:4151', address)
  })
}

/** Each returns a command for every step, and defines the names that the guides take from the reader's program. */
const PROGRAMS: Record<string, (folder: TempFolder, address: string) => Promise<string[][]>> = {
  Node(folder, address) {
    symlinkSync(join(repositoryFolder, 'node_modules'), folder.at('node_modules'))
    const prelude = `globalThis.bus = new (await import('tsq')).EventBus({ connection: '${address}' })\n`
    const commands = tabs(0, address).map((code, i) => {
      writeFileSync(folder.at(`${i}.mjs`), prelude + code)
      return [process.execPath, folder.at(`${i}.mjs`)]
    })
    return Promise.resolve(commands)
  },

  async Python(_, address) {
    const path = `PYTHONPATH=${join(repositoryFolder, 'clients/python/src')}`
    const python = await buildPythonForLibrary()
    const prelude = `from tsq import Client, Message
client = Client("${address}")\n`
    return tabs(1, address).map((code) => ['env', path, python, '-u', '-c', prelude + code])
  },

  async Go(folder, address) {
    const library = 'tsq.invalid/tsq.git/clients/go'
    const replacement = `replace ${library} => ${join(repositoryFolder, 'clients/go')}`
    const steps = tabs(2, address).map(
      (code) => `func(ctx context.Context, client *tsq.Client) error {{\n${code}}; return nil },`,
    )
    const program = `package main
import ("context"; "encoding/json"; "errors"; "fmt"; "os"; "strconv"; "time"; tsq "${library}")
var steps = []func(context.Context, *tsq.Client) error{\n${steps.join('\n')}\n}
func main() {
	client, _ := tsq.NewClient(tsq.Config{URLs: []string{"${address}"}})
	i, _ := strconv.Atoi(os.Args[1])
	if err := steps[i](context.Background(), client); err != nil { panic(err) }
}`
    writeFileSync(folder.at('main.go'), program)
    writeFileSync(
      folder.at('go.mod'),
      `module app\ngo 1.27\nrequire ${library} v0.0.0\n${replacement}\n`,
    )
    await execute('go', GO_BUILD, { cwd: folder.path, env: { ...process.env, CGO_ENABLED: '0' } })
    return steps.map((_, i) => [folder.at('app'), String(i)])
  },
}

test('the guides to the event bus work in every language', { concurrency: true }, async (t) => {
  if (!(await prepareOrSkip(t, () => Promise.all([buildGoDriver(), buildPythonForLibrary()]))))
    return
  await Promise.all(Object.keys(PROGRAMS).map((name) => t.test(name, () => followIn(name))))
})

async function followIn(language: string): Promise<void> {
  using folder = new TempFolder('event-guides')
  await using nsqd = await NsqdProcess.start()
  const url = `http://${nsqd.httpAddress}`
  for (const page of ['events', 'publish']) {
    const file = folder.at('topology.toml')
    writeFileSync(file, /^```toml\n(.*?)^```$/ms.exec(read(page))![1]!)
    const target = `--nsqd-http-address=${nsqd.httpAddress}`
    await execute(process.execPath, [scriptOf('tsq'), 'apply', target, file])
  }
  const commands = await PROGRAMS[language]!(folder, nsqd.httpAddress)
  for (const [i, { page, given, prints = /^/, shows }] of STEPS.entries()) {
    if (given !== undefined) {
      assert.ok(
        (await fetch(`${url}/pub?topic=${given[0]}`, { method: 'POST', body: given[1] })).ok,
      )
    }
    using program = new WorkerProcess(commands[i]!, folder.at(`${i}.log`))
    const isDone = async (): Promise<boolean> =>
      prints.test(program.output) &&
      (shows === undefined || shows[1].test(await (await fetch(url + shows[0])).text()))
    await until(`step ${i}, of ${page}.md, has its effect`, isDone, PATIENT).catch((error: Error) =>
      assert.fail(`${error.message}\n${program.output}`),
    )
  }
}
