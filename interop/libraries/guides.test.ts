// Compiles the Python and Go tabs of the guides to jobs, and runs them against a real nsqd.
// scripts/manual/examples.ts lists the tabs for Node.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'

import { NsqdProcess, TempFolder, until } from '@tsq/testing'

import type * as Markdown from '../../scripts/manual/markdown.ts'
import { buildGoDriver, buildPythonForLibrary, GO_BUILD } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { PATIENT, WorkerProcess } from './driver.ts'

const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown

/** An example that needs a cluster, a database or jobs that no example adds. */
const ONLY_COMPILES = null
const SILENT = /^$/
type Expected = RegExp | typeof ONLY_COMPILES

/** What each of a page's examples prints in both languages. They run in this order on one nsqd. */
const PAGES: Readonly<Record<string, readonly Expected[]>> = {
  jobs: [/^added \S+\n$/, /^.*mail to ann@example\.com\n$/, /^charging 500\n$/, SILENT],
  retries: [SILENT, ONLY_COMPILES, /the bank is down/],
  'job-ids': [/^delayed\n[Tt]rue\n$/, /^replaced\n$/, SILENT, SILENT, /^no record\n$/],
  results: [/^\/reports\/7\.pdf\n$/, /^running .*3.*\nfinished/m, /^stopping\ncancelled\n$/],
  children: [/text of page 1,? text of page 2/],
  'long-jobs': [/^downloading https:\S+\n$/, ONLY_COMPILES, ONLY_COMPILES],
  'order-and-duplicates': [SILENT],
  connecting: [SILENT, ONLY_COMPILES],
  'delays-and-schedules': [SILENT, SILENT],
  fairness: [/^password reset\nnewsletter\n$/, SILENT, SILENT],
  outbox: [ONLY_COMPILES],
  testing: [/^(?:mail to \S+\nfinished\n)?$/, /^mail to ann@example\.com\n$/],
}

/** The names from the reader's own program. */
const PYTHON_NAMES = `
def send_mail(job): print("mail to", job.data["to"])
def parts_of(url): return [url]
def download(part): print("downloading", part)
`

const goProgram = (address: string, fragments: string): string => `package main

import ("context"; "database/sql"; "errors"; "fmt"; "log"; "os"; "os/signal"; "syscall"; "time"
	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest")

type Mail struct { To string \`json:"to"\` }
type Order struct { IsPaid bool }

var ctx context.Context
var client *tsq.Client
var db *sql.DB

func sendMail(ctx context.Context, job *tsq.Job[Mail]) error { fmt.Println("mail to", job.Data.To); return nil }
func download(ctx context.Context, url string) error { fmt.Println("downloading", url); return nil }
func loadCheckpoint(id string) int { return 0 }
func saveCheckpoint(id string, page int) {}
func exportPage(page int) {}
func findOrder(id int) *Order { return nil }
func sendReceipt(order *Order) error { return nil }

var fragments = map[string]func() error{
${fragments}
}

func main() {
	ctx, _ = signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var err error
	if client, err = tsq.NewClient(tsq.Config{URLs: []string{"${address}"}}); err == nil {
		err = fragments[os.Args[1]]()
	}
	if err != nil { log.Fatal(err) }
}
`

interface Example {
  readonly name: string
  readonly code: string
  readonly prints: Expected
}

const run = promisify(execFile)

function examplesOf(language: string, address: string): Example[] {
  return Object.entries(PAGES).flatMap(([page, expected]) => {
    const blocks = codeBlocks(`docs/guides/build/${page}.md`, language)
    assert.equal(blocks.length, expected.length, `the examples in ${page}.md`)
    return blocks.map((code, i) => ({
      name: `${page}-${i + 1}`,
      code: code.replaceAll('127.0.0.1:4151', address),
      prints: expected[i]!,
    }))
  })
}

function write(file: string, text: string): void {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)
}

async function runAll(
  t: TestContext,
  folder: TempFolder,
  examples: readonly Example[],
  commandOf: (example: Example) => string[],
): Promise<void> {
  for (const example of examples) {
    const { name, code, prints } = example
    if (prints === ONLY_COMPILES) continue
    await t.test(name, async () => {
      using program = new WorkerProcess(commandOf(example), folder.at(`${name}.log`))
      const endsByItself = /tsqtest|stop=stop|^go /m.test(code)
      const isWorker = /\.(?:work|workByName|consume)\(/i.test(code) && !endsByItself
      if (isWorker) {
        const hasPrinted = (): boolean => !program.isRunning || prints.test(program.output)
        await until(`${name} prints ${prints.source}`, hasPrinted, PATIENT)
        await program.stop()
      }
      assert.equal(await program.exitCode(), 0, program.output)
      assert.match(program.output, prints)
    })
  }
}

test("the guides' examples in Python do what they say", { timeout: 300_000 }, async (t) => {
  if (!(await prepareOrSkip(t, buildPythonForLibrary))) return
  const python = await buildPythonForLibrary()
  using folder = new TempFolder('guides')
  await using nsqd = await NsqdProcess.start()
  const examples = examplesOf('python', nsqd.httpAddress)
  const [withAsyncio] = codeBlocks('docs/reference/python.md', 'python')
  examples.push({ name: 'two-queues', code: withAsyncio!, prints: ONLY_COMPILES })
  for (const { name, code } of examples) {
    // A queue without an address would reach whatever listens on the default port.
    if (/(?:Queue|Client)\(/.test(code)) assert.match(code, /url=|Client\("http/, name)
    write(folder.at(`${name}.py`), PYTHON_NAMES + code)
  }
  await run(python, ['-m', 'compileall', '-q', folder.path])
  const library = `PYTHONPATH=${join(repositoryFolder, 'clients/python/src')}`
  const command = ['env', library, python, '-u']
  await runAll(t, folder, examples, ({ name }) => [...command, folder.at(`${name}.py`)])
})

function isProgram({ code }: Example): boolean {
  return code.startsWith('package main')
}

test("the guides' examples in Go do what they say", { timeout: 300_000 }, async (t) => {
  if (!(await prepareOrSkip(t, buildGoDriver))) return
  using folder = new TempFolder('guides')
  await using nsqd = await NsqdProcess.start()
  const examples = examplesOf('go', nsqd.httpAddress)

  // The fragments share one program, because linking takes most of the time.
  let fragments = ''
  for (const example of examples) {
    const { name, code } = example
    if (isProgram(example)) write(folder.at(`${name}/main.go`), code)
    else fragments += `"${name}": func() error {\n{\n${code}}\nreturn nil\n},\n`
  }
  write(folder.at('fragments/main.go'), goProgram(nsqd.httpAddress, fragments))
  const module = 'tsq.invalid/tsq.git/clients/go'
  const clone = join(repositoryFolder, 'clients/go')
  write(
    folder.at('go.mod'),
    `module guides\ngo 1.27\nrequire ${module} v0.0.0\nreplace ${module} => "${clone}"\n`,
  )
  const env = { ...process.env, CGO_ENABLED: '0' }
  await run('go', [...GO_BUILD, '-o', 'bin/', './...'], { cwd: folder.path, env })

  await runAll(t, folder, examples, (example) =>
    isProgram(example)
      ? [folder.at(`bin/${example.name}`)]
      : [folder.at('bin/fragments'), example.name],
  )
})
