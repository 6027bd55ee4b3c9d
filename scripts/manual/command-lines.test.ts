// Passes the command lines and configuration files in the manual to the real parsers. Nothing is started.

import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import path from 'node:path'
import { mock, test } from 'node:test'

import { resolveOptions } from '@tsq/daemon'
import { type Command, runCommand, type Service } from '@tsq/daemon/command'
import { nsqadminOptions, nsqadminRules } from '@tsq/nsqadmin'
import { nsqdOptions, nsqdRules } from '@tsq/nsqd'
import { nsqlookupdOptions, nsqlookupdRules } from '@tsq/nsqlookupd'
import { commands, parseTopology } from 'tsq/manual'

import { codeBlocks, pagesIn, read, repository } from './markdown.ts'

/** A comment, a redirection, a separator or a word. */
const TOKEN = /#.*|\d?[<>]+&? *[^\s;|&]+|[\n;|&]|(?:'[^']*'|"(?:\\.|[^"\\])*"|[^\s;|&'"])+/g
const HERE_DOCUMENT = /<<'?(\w+)'?\n.*?^\1$/gms
const PREFIX = /^(?:npx|sudo|until|do|\w+=.*)$/

const loaded = await Promise.all(
  commands.map(async (entry) => ({ entry, command: await entry.load?.() })),
)
const dropIns = new Map<string, Service>()
for (const { command } of loaded) {
  if (command !== undefined && 'dropIn' in command) dropIns.set(command.dropIn, command)
}

// The runner adds an error listener for each command line.
process.stdout.setMaxListeners(0)
process.stderr.setMaxListeners(0)

/** The invocations of tsq's programs in a shell script. */
function invocationsIn(script: string): string[][] {
  const lines: string[][] = [[]]
  const joined = script.replaceAll(HERE_DOCUMENT, '').replaceAll('\\\n', ' ')
  for (const [token] of joined.matchAll(TOKEN)) {
    const words = lines.at(-1)!
    if (/^(?:#|\d?[<>])/.test(token)) continue
    if ('\n;|&'.includes(token)) lines.push([])
    else if (words.length > 0) words.push(token.replaceAll(/'([^']*)'|"([^"]*)"/g, '$1$2'))
    else if (!PREFIX.test(token)) words.push(path.basename(token))
  }
  return lines.filter(([program = '']) => program === 'tsq' || dropIns.has(program))
}

function serviceProblems(service: Service, argv: readonly string[], config: string): string[] {
  const input = { program: service.dropIn ?? 'tsq', argv, env: {}, readFile: () => config }
  const withRules = {
    nsqd: () => resolveOptions(nsqdOptions, { ...input, rules: nsqdRules }),
    nsqlookupd: () => resolveOptions(nsqlookupdOptions, { ...input, rules: nsqlookupdRules }),
    nsqadmin: () => resolveOptions(nsqadminOptions, { ...input, rules: nsqadminRules }),
  }[input.program]
  const result =
    withRules?.() ??
    resolveOptions(service.options, {
      ...input,
      builtIn: { config: service.hasConfig ?? false },
      takesArguments: service.args !== undefined,
    })
  if (result.kind === 'error') return [result.message]
  return result.kind === 'options' ? [...result.warnings] : []
}

/** The errors and warnings for a command line. `config` is the content of any `--config` file. */
async function problemsOf([program = '', ...argv]: string[], config = ''): Promise<string[]> {
  const dropIn = dropIns.get(program)
  if (dropIn !== undefined) return serviceProblems(dropIn, argv, config)

  const problems: string[] = []
  const parseOnly = (command: Command): Command => {
    if ('run' in command) return { ...command, run: () => true }
    const main = (rest: readonly string[]): Promise<void> => {
      problems.push(...serviceProblems(command, rest, config))
      return Promise.resolve()
    }
    return { ...command, main }
  }
  const table = loaded.map(({ entry, command }) =>
    command === undefined ? entry : { ...entry, load: () => Promise.resolve(parseOnly(command)) },
  )
  const { exitCode } = process
  const write = mock.method(process.stderr, 'write', (text: string) => problems.push(text) > 0)
  try {
    await runCommand(table, argv)
  } finally {
    write.mock.restore()
    process.exitCode = exitCode
  }
  return problems
}

test('mistakes in a printed command line are noticed', async () => {
  for (const script of [
    'nsqd --data-path=x \\\n  --lookupd-tcp-address=a &',
    'nsqd data',
    'nsqadmin',
    'cat x | /opt/tsq/bin/to_nsq --topik=a',
    'npx tsq topic set orders > out',
    'tsq chanel list',
    'tsq feeds --no-such-flag',
  ]) {
    const [words = []] = invocationsIn(script)
    assert.ok(words.length > 0, script)
    assert.notDeepEqual(await problemsOf(words), [], script)
  }
})

test('printed command lines and systemd units parse without errors or warnings', async () => {
  const units = readdirSync(path.join(repository, 'contrib/systemd'))
  const lines = [
    ...pagesIn().flatMap((page) => codeBlocks(page, 'sh')),
    // Guides whose `sh` blocks are executed by e2e/guides mark their other commands as `bash`.
    ...pagesIn().flatMap((page) => codeBlocks(page, 'bash')),
    ...units.map((unit) => /^ExecStart=\S+ (.*)/m.exec(read(`contrib/systemd/${unit}`))![1]!),
  ].flatMap(invocationsIn)
  assert.ok(lines.length > 80, `only ${lines.length} command lines found`)
  const rejected = []
  for (const words of lines) {
    const problems = await problemsOf(words)
    if (problems.length > 0) rejected.push({ line: words.join(' '), problems })
  }
  assert.deepEqual(rejected, [])
})

test('printed configuration files parse without errors or warnings', async () => {
  const files = pagesIn().flatMap((page) =>
    codeBlocks(page, 'toml').map((text) => ({ page, text })),
  )
  assert.ok(files.length > 5, `only ${files.length} files found`)
  for (const { page, text } of files) {
    if (text.startsWith('# topology.toml')) {
      assert.deepEqual(parseTopology(text, page).warnings, [], page)
      continue
    }
    const program = /feeds|nsqadmin|nsqlookupd/.exec(page)?.[0] ?? 'nsqd'
    assert.deepEqual(await problemsOf(['tsq', program, '--config=printed'], text), [], page)
  }
})
