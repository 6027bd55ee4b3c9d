// Checks every row of the command table.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { runCommand } from '@tsq/daemon/command'

import { commands, loadCommands } from '../src/manual.ts'
import { wordsOf } from './support/tsq.ts'

/** Runs a command line in this process. The verb is replaced by one that records what it receives. */
async function parse(argv: string[], env: Record<string, string> = {}) {
  const seen = {
    name: '',
    options: {} as Record<string, unknown>,
    args: {},
    out: '',
    err: '',
    code: 0,
  }
  const table = loaded.map(({ name, summary, command }) => {
    const run = ({ options, args }: Pick<typeof seen, 'options' | 'args'>) =>
      void Object.assign(seen, { name, options, args })
    const main = async (args: readonly string[]) => run({ options: {}, args })
    const load = async () => ('run' in command! ? { ...command, run } : { ...command!, main })
    return { name, summary, ...(command && { load }) }
  })
  const stream = (key: 'out' | 'err') => ({ on() {}, write: (text: string) => (seen[key] += text) })
  const mocks = [
    test.mock.getter(process, 'stdout', () => stream('out')),
    test.mock.getter(process, 'stderr', () => stream('err')),
  ]
  const { env: realEnv, exitCode } = process
  process.exitCode = 0
  process.env = env
  try {
    await runCommand(table, argv)
    return { ...seen, code: process.exitCode }
  } finally {
    process.env = realEnv
    process.exitCode = exitCode
    for (const { mock } of mocks) mock.restore()
  }
}

const loaded = await loadCommands(commands)
const line = (text: string, env?: Record<string, string>) => parse(wordsOf(text), env)

for (const { name, command } of loaded) {
  if (command && 'dropIn' in command) continue
  const path = name.split(' ').slice(1)
  test(`${name}: help, examples, unknown and trailing flags`, async () => {
    const help = await parse([...path, '--help'])
    assert.ok(help.out.startsWith(`Usage: ${name}`), help.out)
    assert.deepEqual([help.code, help.err, help.name], [0, '', ''])
    assert.deepEqual(await parse(['help', ...path]), help)
    if (command === undefined || 'main' in command) return
    assert.ok(command.examples.length > 0)
    for (const example of command.examples) {
      const words = wordsOf(example)
      const valid = await parse([...path, ...words])
      assert.deepEqual([valid.code, valid.err, valid.name], [0, '', name], example)
      assert.deepEqual(await parse([...path, ...words, '-h']), help)
      const unknown = await parse([...path, ...words, '--no-such-flag'])
      assert.deepEqual([unknown.code, unknown.name], [2, ''])
      assert.match(unknown.err, /not defined: -no-such-flag/)
      const flags = words.filter((word) => word.startsWith('--'))
      const rest = words.filter((word) => !flags.includes(word))
      for (const argv of [
        [flags, path, rest],
        [path, flags, rest],
        [path, rest, flags],
      ]) {
        const moved = await parse(argv.flat())
        assert.deepEqual(
          [moved.name, JSON.stringify(moved.options)],
          [name, JSON.stringify(valid.options)],
        )
      }
    }
    const isReading = /(list|show|info|check|status|verify|summary|explain)$/.test(name)
    if (isReading) assert.match(help.out, /--json/)
    if (/(delete|empty|drop|seek|copy|cancel|drill)$/.test(name)) assert.ok(command.isDestructive)
    if (command.isDestructive) assert.match(help.out, /--dry-run[^]*--yes/)
  })
}

test('flags are not taken for messages, nor messages for flags', async () => {
  const { options, args } = await line('pub a hello -key=c7 -5 "- item" --ttl 1d -- --id=x -h')
  assert.deepEqual(args, { topic: 'a', message: ['hello', '-5', '- item', '--id=x', '-h'] })
  assert.deepEqual([options['key'], options['ttlMs']], ['c7', 86_400_000])
  for (const typo of ['-kye=c7', '-keys=c7', '-nsqd=host:1', '-nsqd_tcp_address=host:1'])
    assert.equal((await line(`pub a hello ${typo}`)).code, 2, typo)
  const body = await line('pub a -x=1 -price=-5')
  assert.deepEqual(body.args, { topic: 'a', message: ['-x=1', '-price=-5'] })
  assert.match(body.err, /"-x=1" is not a flag/)
  assert.match((await line('pub a hello --key')).err, /needs an argument/)
  assert.match((await line('pub a -hello')).err, /"-hello" is not a flag/)
  assert.equal((await line('sniff --redact trace x.pcap')).name, 'tsq sniff')
  assert.equal((await line('sniff --port 4150 summary x.pcap')).name, 'tsq sniff summary')
})

test("drop-ins keep Go's rules", async () => {
  assert.deepEqual((await line('nsqd word --help')).args, ['word', '--help'])
  assert.deepEqual((await line('tail orders -n 1')).args, ['-n=1', '--', 'orders'])
})

test('ignored input is a warning, or an error if the verb is destructive', async () => {
  const cat = await line('recording cat a --skip=1h')
  assert.deepEqual(
    [cat.code, cat.err],
    [0, 'tsq recording cat: --skip has no effect on this command\n'],
  )
  const twice = 'a b --where=json:/a=1 --where=json:/b=2'
  assert.match((await line(`dead list ${twice}`)).err, /--where takes one value/)
  for (const text of [
    `dead drop ${twice}`,
    'topic empty a b',
    'topic delete a -dryrun',
    'dead drop a b -x=1',
    'topic delete a --nsqd-http-address --dry-run',
  ]) {
    const { code, name } = await line(text)
    assert.deepEqual([code, name], [2, ''], text)
  }
})

test('the environment never forces or silently redirects a destructive verb', async () => {
  for (const flag of ['FORCE', 'YES']) {
    assert.equal((await line('channel copy a b c', { [`TSQ_CHANNEL_COPY_${flag}`]: '1' })).code, 2)
    const { options } = await line('channel copy a b c', { [`TSQ_CLI_${flag}`]: '1' })
    assert.equal(options[flag.toLowerCase()], false)
  }
  const env = { TSQ_CLI_LOOKUPD_HTTP_ADDRESS: 'all:4161', TSQ_NSQD_HTTP_ADDRESS: ':4151' }
  const shared = await line('topic delete a', env)
  assert.deepEqual([shared.options['lookupds'], shared.options['nsqds']], [['all:4161'], []])
  assert.match(shared.err, /using --lookupd-http-address=all:4161 from TSQ_CLI_/)
  const one = await line('topic delete a --nsqd-http-address=one:4151', env)
  assert.deepEqual([one.options['lookupds'], one.err], [[], ''])
  assert.equal((await line('dead list a b', { TSQ_DEAD_LIST_LIMIT: '3' })).options['limit'], 3)
})

test('a destructive verb refuses a restricting variable that it would ignore', async () => {
  for (const [variable, value] of Object.entries({
    TSQ_DEAD_DROP_WHERE: '',
    TSQ_DEAD_DROP_LIMIT: '',
    TSQ_CLI_NSQD_HTTP_ADDRESS: '',
    TSQ_DEAD_DROP_LIMT: '1',
    TSQ_CLI_DRY_RUN: '1',
    TSQ_CLI_LIMIT: '1',
  })) {
    const { code, name, err } = await line('dead drop a b', { [variable]: value })
    assert.deepEqual([code, name, err.includes(variable)], [2, '', true], variable)
  }
  const env = {
    TSQ_DEAD_DROP_LIMIT: '',
    TSQ_CLI_NSQD_HTTP_ADDRESS: '',
    TSQ_CLI_LOOKUPD_HTTP_ADDRESS: 'all:4161',
  }
  assert.equal((await line('dead drop a b --limit=2', env)).options['limit'], 2)
})

test('a mistyped command gets a suggestion', async () => {
  const { code, err } = await line('channel sek a b')
  assert.equal(code, 2)
  assert.match(err, /did you mean "tsq channel seek"/)
})
