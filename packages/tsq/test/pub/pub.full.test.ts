import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { startNsqd, tsq, tsqWith } from '../support/tsq.ts'

test('tsq pub reports an invalid name without a hint about nsqd', async () => {
  const { code, err } = await tsq('pub', '--nsqd-tcp-address=127.0.0.1:1', 'bad topic', 'x')
  assert.equal(code, 1)
  assert.match(err, /^tsq pub: topic name "bad topic" is not valid: 1 to 64 letters, [^\n]+\n$/)
  assert.doesNotMatch(err, /running/)
})

test('tsq pub gives a message its key, id, time to live and headers', async () => {
  using folder = new TempFolder('pub')
  const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  await using nsqd = await Nsqd.start({ dataPath: folder.path, ...ports })
  const pub = async (...words: string[]): Promise<void> => {
    const { code, err } = await tsq('pub', `--nsqd-tcp-address=${nsqd.tcpAddress}`, ...words)
    if (code !== 0) throw new Error(err)
  }
  await assert.rejects(pub('--key=c7', 't', 'x'), /the key orders nothing/)
  const ordered = { method: 'PUT', body: '{"order_by":"key"}' }
  await fetch(`http://${nsqd.httpAddress}/topic/create?topic=t`, { method: 'POST' })
  await fetch(`http://${nsqd.httpAddress}/topic/settings?topic=t`, ordered)
  await pub('--key=c7', '--id=i', '--ttl=1m', '--header=source: web', '--header=a:', 't', 'x')
  const response = await fetch(`http://${nsqd.httpAddress}/peek?topic=t`)
  const { messages } = (await response.json()) as { messages: readonly { headers: unknown }[] }
  assert.deepEqual(
    messages.map(({ headers }) => headers),
    [{ source: 'web', a: '', '##key': 'c7', '##id': 'i', '##ttl': '60000' }],
  )
  await assert.rejects(pub('--id=i', 't', 'y'), /ID_TAKEN: the id "i" is taken .*--skip-if-taken/)
  await pub('--id=i', '--skip-if-taken', 't', 'y')
  await assert.rejects(pub('--skip-if-taken', 't', 'y'), /--skip-if-taken needs --id/)
  await assert.rejects(pub('--id=i', 't', 'x', 'y'), /--id is for a single message/)
  await assert.rejects(pub('--header=source', 't', 'x'), /--header must be "name: value"/)
})

test('tsq pub drops no input silently, and reports its progress on failure', async () => {
  using folder = new TempFolder('pub')
  const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  await using nsqd = await Nsqd.start({ dataPath: folder.path, maxMsgSize: 64, ...ports })
  const pub = (...words: string[]) => tsq('pub', `--nsqd-tcp-address=${nsqd.tcpAddress}`, ...words)
  const [ttl, empty, header, large] = await Promise.all([
    pub('none', 'x', '--ttl=100us'),
    pub('none', 'x', '', 'y'),
    pub('one', 'x', '--header=a: 1', '--header=a: 2'),
    pub('some', 'x', 'y', 'z'.repeat(65)),
  ])
  assert.deepEqual([ttl.code, empty.code, header.code, large.code], [2, 1, 2, 1])
  assert.match(ttl.err, /--ttl must be at least 10ms/)
  assert.equal(empty.err, 'tsq pub: message 2 is empty; nothing was published\n')
  assert.equal(nsqd.broker.find('none'), undefined)
  assert.match(header.err, /^tsq pub: header a is given more than once/)
  assert.match(
    large.err,
    /\(see nsqd's --max-msg-size\); the first 2 of 3 messages were published\n$/,
  )
})

test('tsq pub reads files and standard input with --file, and warns about a body of "-"', async (t) => {
  using folder = new TempFolder('pub')
  const nsqd = await startNsqd(t)
  const address = `--nsqd-tcp-address=${nsqd.tcpAddress}`
  const piped = async (...words: string[]): Promise<string> => {
    const { code, err } = await tsqWith({ input: 'a\nb\n' }, 'pub', address, 't', ...words)
    assert.equal(code, 0, err)
    return err
  }
  const file = folder.at('body')
  writeFileSync(file, '\0\xff', 'latin1')
  assert.equal(await piped('--file', '-', `--file=${file}`), '')
  for (const word of ['-', '@order.json']) {
    const { code, err } = await tsqWith({ input: 'a\n' }, 'pub', address, 't', word)
    assert.equal(code, 2)
    assert.match(err, /write --file=\S+ instead of/)
  }
  const [both, neither, missing] = await Promise.all([
    tsq('pub', address, 't', 'x', `--file=${file}`),
    tsq('pub', address, 't'),
    tsq('pub', address, 't', `--file=${file}`, `--file=${folder.at('none')}`),
  ])
  assert.deepEqual([both.code, neither.code, missing.code], [2, 2, 1])
  assert.match(missing.err, /none: no such file; nothing was published/)
  const response = await fetch(`http://${nsqd.httpAddress}/peek?topic=t`)
  const { messages } = (await response.json()) as { messages: readonly { body_base64: string }[] }
  assert.deepEqual(
    messages.map((message) => atob(message.body_base64)),
    ['a\nb\n', '\0\xff'],
  )
})

test('tsq pub refuses a file that is marked as UTF-16, unless it is told to send bytes', async (t) => {
  const nsqd = await startNsqd(t)
  using folder = new TempFolder('pub')
  const bytes = Buffer.from('\ufeff{"type":"paid"}', 'utf16le')
  writeFileSync(folder.at('order.json'), bytes)
  const args = [
    'pub',
    't',
    `--nsqd-tcp-address=${nsqd.tcpAddress}`,
    `--file=${folder.at('order.json')}`,
  ]
  const { code, err } = await tsq(...args)
  assert.equal(code, 1)
  assert.match(
    err,
    /order.json: it is UTF-16.*save it as UTF-8, or add --binary.*nothing was published/,
  )
  assert.equal((await tsq(...args, '--binary')).code, 0)
  const response = await fetch(`http://${nsqd.httpAddress}/peek?topic=t`)
  const { messages } = (await response.json()) as { messages: { body_base64: string }[] }
  assert.deepEqual(
    messages.map((one) => one.body_base64),
    [bytes.toString('base64')],
  )
})

test('tsq pub stops reading a file at 256 MiB', { skip: LINUX_ONLY }, async (t) => {
  const { tcpAddress } = await startNsqd(t)
  const { err } = await tsq('pub', 't', `--nsqd-tcp-address=${tcpAddress}`, '--file=/dev/zero')
  assert.match(err, /larger than 256 MiB; nothing was published/)
})

test('an id, key or token that an unset shell variable has left empty is refused', async (t) => {
  const nsqd = await startNsqd(t)
  const pub = ['pub', `--nsqd-tcp-address=${nsqd.tcpAddress}`, 't', 'x']
  const replace = ['replace', `--nsqd-http-address=${nsqd.httpAddress}`, 't', 'a', 'x']
  for (const [line, flag, next] of [
    [pub, 'id', '--ttl=1m'],
    [pub, 'key', '--id=7'],
    [replace, 'key', '--delay=1m'],
    [replace, 'token', '--json'],
  ] as const) {
    for (const words of [[`--${flag}=`], [`--${flag}`, ''], [`--${flag}`, next]]) {
      const { code, err } = await tsq(...line, ...words)
      assert.equal(code, 2, words.join(' '))
      assert.match(err, new RegExp(`${flag}.* (must not be empty|needs a value)`))
    }
  }
  assert.equal(nsqd.broker.find('t'), undefined)
  assert.equal((await tsq(...pub, '--id', '--Xq7')).code, 0)
})
