// One program that uses every entry point of the installed package, in each module system.

const BODY = `
async function smoke(nsqd, dataPath) {
  const seen = []
  const topics = [{ match: '*', dedupe_by: 'json:/id' }]
  const brokers = [await openBroker({ inMemory: true, topics }), await openBroker({ dataPath, topics })]
  for (const place of [...brokers, nsqd]) {
    const producer = new Producer({ nsqd: place })
    await producer.publish(dataPath, Buffer.from('{"id":1}'), { headers: { source: 'web' } })
    await producer.close()
    const snappy = place === nsqd
    const consumer = new Consumer({ topic: dataPath, channel: 'billing', nsqd: place, headers: true, snappy })
    for await (const message of consumer) {
      seen.push(message.json().id + ' ' + message.headers.source)
      message.finish()
      break
    }
  }
  const admin = new Admin({ nsqd: brokers[1] })
  seen.push((await admin.listTopics()).topics.length + ' topic')
  admin.close()
  for (const broker of brokers) await broker.close()

  const writer = new nsq.Writer(...nsqd.split(':'))
  writer.connect()
  writer.publish(dataPath, 'nsqjs')
  await writer.close()
  const reader = new nsq.Reader(dataPath, 'billing', { nsqdTCPAddresses: nsqd })
  reader.connect()
  const message = await new Promise((resolve) => reader.once('message', resolve))
  seen.push(message.body.toString())
  message.finish()
  await reader.close()

  const list = await Memberlist.create({ ...local(), name: 'member', bind: { address: '127.0.0.1', port: 0 } })
  seen.push(list.self.name)
  await list.close()
  return seen.join(', ')
}
`
const IMPORTS = `
import { Admin, Consumer, openBroker, Producer } from 'tsq'
import { local, Memberlist } from 'tsq/memberlist'
import nsq from 'tsq/nsqjs'
`
const REQUIRES = IMPORTS.replaceAll(/import (.*) from (.*)/g, 'const $1 = require($2)')

export const SMOKE_RESULT = '1 web, 1 web, 1 web, 1 topic, nsqjs, member'

/**
 * @param name a file name with `.mjs` or `.cjs`. One with `.test.` is for Jest; the others print their result. It also
 * names the program's topic.
 */
export function smokeProgram(name: string, nsqd: string): string {
  const call = `smoke('${nsqd}', '${name}.data')`
  const main = name.includes('.test.')
    ? `test('tsq', () => expect(${call}).resolves.toBe('${SMOKE_RESULT}'), 60_000)`
    : `${call}.then(console.log)`
  return [name.endsWith('.mjs') ? IMPORTS : REQUIRES, BODY, main].join('\n')
}
