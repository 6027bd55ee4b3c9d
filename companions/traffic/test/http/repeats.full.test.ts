// What is masked once is masked everywhere, or the command says where it is not: for each kind of input and output.

import assert from 'node:assert/strict'
import { appendFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'

import { TempFolder, until } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { Masking } from '../../src/http/masking.ts'
import { exchangeWriter, formatOf } from '../../src/record/http/exchange-writer.ts'
import { closeMasked } from '../../src/record/http/file-masking.ts'
import { RecordingFile } from '../../src/record/recording-file.ts'
import { Command } from '../support/command.ts'
import { runVerb } from '../support/verbs.ts'
import { exchange } from '../replay/http/support.ts'
import { captureOf, conversationOf, get, post, reply } from './support.ts'

const HTTP = '--protocol=http'
const FLAGS = [HTTP]
const OPTIONS = { keepsCredentials: false, redactedHeaders: [], redacted: [] }
const TOKEN = 'SECRET9d2e51c7a04b83f6'
const capture = (...turns: string[]) => captureOf(conversationOf(turns).close().segments)
const login = (password: string) => [post('/login', JSON.stringify({ password })), reply('')]

/** Each secret occurs before the field that shows it to be one. */
const EARLY = capture(
  get('/plain'),
  reply('nothing'),
  get('/find?q=SECRET%2f+a@b'),
  reply(JSON.stringify({ key: TOKEN, hint: 'it is SECRETS' })),
  get('/me', `Authorization: Bearer ${TOKEN}\r\n`),
  reply('{}'),
  ...login('SECRET/ a@b'),
  ...login('SECRETS'),
  get('/unanswered'),
)

function textIn(path: string): string {
  return String(path.endsWith('.gz') ? gunzipSync(readFileSync(path)) : readFileSync(path))
}

/** Numbers the fingerprints, which differ from run to run. */
function withNumberedHashes(text: string): string {
  const hashes: string[] = []
  return text.replace(/(?<=",")[\w-]{16}(?="\])/g, (hash) => {
    hashes.push(hash)
    return String(hashes.indexOf(hash))
  })
}

for (const [command, endings] of [
  ['record', ['tsqrec', 'gor.gz']],
  ['recording convert', ['tsqrec.gz', 'gor', 'har']],
] as const) {
  for (const ending of endings) {
    test(`tsq ${command} writes the same .${ending} from a pipe as from a file`, async () => {
      using folder = new TempFolder('repeats')
      writeFileSync(folder.at('in.pcap'), EARLY)
      const written = async (input: string, name: string): Promise<string> => {
        const path = folder.at(`${name}.${ending}`)
        const words = [...command.split(' '), ...FLAGS, `--output=${path}`, input]
        const { status, stderr } = await runVerb(words, EARLY)
        assert.equal(status, 0, stderr)
        assert.doesNotMatch(textIn(path) + stderr, /SECRET|clear text|still readable/)
        assert.equal(stderr.includes('completed when this command ends'), input === '-')
        assert.equal(statSync(path).mode & 0o777, 0o600)
        if (formatOf(path) !== 'tsqrec') return withNumberedHashes(textIn(path))
        return withNumberedHashes((await runVerb(['recording', 'cat', path])).stdout)
      }
      assert.equal(await written('-', 'piped'), await written(folder.at('in.pcap'), 'read'))
      assert.equal(readdirSync(folder.path).length, 3)
    })
  }
}

test('what is printed from a file is masked everywhere, and a pipe gets a warning', async () => {
  using folder = new TempFolder('repeats')
  const path = folder.at('in.pcap')
  writeFileSync(path, EARLY)
  for (const command of [['sniff'], ['recording', 'cat']]) {
    const { stdout, stderr } = await runVerb([...command, ...FLAGS, path])
    assert.match(stdout, /it is \*{3}/)
    assert.doesNotMatch(stdout + stderr, /SECRET|readable/)
    for (const inputs of [['-'], [path, '-']]) {
      const piped = await runVerb([...command, ...FLAGS, ...inputs], EARLY)
      assert.match(piped.stderr, /a secret stays readable.*--output=FILE/)
      assert.doesNotMatch(piped.stderr, /SECRET/)
    }
    const harmless = capture(get('/'), reply('hello'))
    assert.doesNotMatch((await runVerb([...command, HTTP, '-'], harmless)).stderr, /readable/)
  }
})

test('Ctrl-C completes the masking of a copy from a pipe', async () => {
  using folder = new TempFolder('repeats')
  const path = folder.at('a.gor')
  const { stdout: lines } = await runVerb(
    ['recording', 'cat', HTTP, '--keep-credentials', '-'],
    EARLY,
  )
  using command = new Command('recording', 'convert', ...FLAGS, `--output=${path}`, '-')
  // The large request makes the writer flush those before it.
  command.stdin.write(lines.replace('"/unanswered"', `"/large","body":"${'. '.repeat(1 << 19)}"`))
  const isWritten = () => readdirSync(folder.path).length > 0 && textIn(path).includes('SECRET')
  await until('the first exchanges', isWritten, { timeoutMs: 60_000 })
  command.signal('SIGINT')
  assert.equal(await command.end(), 1)
  assert.deepEqual(
    [textIn(path).includes('SECRET'), textIn(path).includes('it is ***')],
    [false, true],
  )
})

test('an ordinary value that stays is named but not shown, and the advice removes it', async () => {
  for (const value of ['sunshine', 'hunter2', '471108', 'a&b c']) {
    using folder = new TempFolder('repeats')
    const escaped = encodeURIComponent(value)
    const traffic = capture(
      post(`/notes/${escaped}`, JSON.stringify({ note: `use\n${value}` }), `X-Old: ${value}\r\n`),
      reply(''),
      ...login(value),
    )
    const path = folder.at('a.tsqrec')
    const { stderr } = await runVerb(['record', ...FLAGS, `--output=${path}`, '-'], traffic)
    assert.match(stderr, /still readable.*: the URL of POST .*header X-Old of .*field note of /)
    assert.ok(!stderr.includes(value) && !stderr.includes(escaped), stderr)
    const { stdout } = await runVerb([
      'recording',
      'cat',
      '--redact=note',
      '--redact-header=X-Old',
      path,
    ])
    const edited = stdout.replace(`/notes/${escaped}`, '/notes/x')
    const shared = await runVerb(['recording', 'cat', HTTP, '-'], edited)
    assert.deepEqual(
      [shared.stdout.includes(value), shared.stdout.includes('/notes/x')],
      [false, true],
    )
  }
})

const sending = (fields: object) =>
  exchange('POST /', 1, { request: { body: JSON.stringify(fields) } })
const showing = (body: string) => exchange('GET /', 0, { response: { body } })

test('a word is masked in the values of XML, and a number that may be an id is only named', () => {
  const masking = new Masking(OPTIONS)
  const masked = (body: string) => String(masking.apply(showing(body)).response!.body)
  masking.apply(sending({ password: 'lamp', pin: '4711', auth: 'none' }))
  assert.equal(masked('{"id":4711,"sale":"none"}'), '{"id":4711,"sale":"none"}')
  assert.match(masking.report.join('\n'), /field id of the response to GET \/, the field sale/)
  assert.equal(masked('<lamp lamp="lamp">a lamp</lamp>'), '<lamp lamp="***">a ***</lamp>')
})

test('values that are too short, too long or too many to search for are reported', () => {
  const masking = new Masking(OPTIONS)
  masking.apply(sending({ pin: '1', token: 'a'.repeat(9_000), password: 'sunshine' }))
  assert.match(masking.repeatWarnings.join('\n'), /^.*not searched for.*: pin, token$/)
  masking.apply(
    sending({ tokens: Array.from({ length: 600 }, (_, i) => `${i}`.padEnd(8_000, 'z')) }),
  )
  assert.match(masking.report.join('\n'), /too many masked values/)
})

/** Writes a secret twice, and then the field that masks it. With a size limit, each has a file of its own. */
function recorded(path: string, maxBytes: number) {
  const masking = new Masking(OPTIONS, { isStored: true })
  const isBare = formatOf(path) === 'gor'
  const file = new RecordingFile({
    path,
    source: 'lo',
    protocol: 'http',
    isBare,
    maxBytes,
    maxAgeMs: 0,
  })
  const writer = exchangeWriter(formatOf(path), file.write)
  for (const one of [showing(TOKEN), showing(TOKEN), sending({ token: TOKEN })]) {
    writer.write(masking.apply(one))
    writer.tick(Infinity)
  }
  writer.end(['a loss'])
  file.close()
  const warnings: string[] = []
  const complete = () => closeMasked(file, masking, (line) => warnings.push(line))
  return { paths: file.paths, warnings, complete }
}

test('rotated files are completed too, and one that was moved away is named', async () => {
  using folder = new TempFolder('repeats')
  const { paths, warnings, complete } = recorded(folder.at('a.gor'), 1)
  const { ino } = statSync(paths[2]!)
  rmSync(paths[0]!)
  assert.equal(await complete(), true)
  assert.match(warnings.at(-1)!, /masking of .*a\.gor: it was moved/)
  assert.match(textIn(paths[1]!), /\r\n\r\n\*{3}\n/)
  assert.equal(statSync(paths[2]!).ino, ino, 'a file without a secret is not copied')
})

test('a damaged file stays as it is, and is named', async () => {
  for (const name of ['a.tsqrec', 'a.gor']) {
    using folder = new TempFolder('repeats')
    const { warnings, complete } = recorded(folder.at(name), 0)
    appendFileSync(folder.at(name), 'damage')
    const before = textIn(folder.at(name))
    assert.equal(await complete(), false)
    assert.match(warnings.at(-1)!, /cannot complete the masking/)
    assert.deepEqual([textIn(folder.at(name)), readdirSync(folder.path)], [before, [name]])
  }
})

test('whichever file call fails, the recording stays whole, and is masked or named', async () => {
  await enumerate(async (injector) => {
    using folder = new TempFolder('repeats')
    const path = folder.at('a.tsqrec')
    const { warnings, complete } = recorded(path, 0)
    let isMasked: boolean
    {
      using _ = new FaultyFiles(folder.path, injector)
      isMasked = await complete()
    }
    if (isMasked) assert.doesNotMatch(textIn(path), /SECRET/)
    else assert.match(warnings.at(-1)!, /cannot complete the masking/)
    const { stdout } = await runVerb(['recording', 'info', '--json', path])
    const { exchanges, notes, damages } = JSON.parse(stdout)
    assert.deepEqual([exchanges, notes, damages], [3, ['a loss'], []])
  })
})
