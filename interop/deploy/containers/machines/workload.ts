// workload.js publish|consume <topic> [bytes]: an application with the guide's options, in the cluster's folder.
// It uses <topic>, which has several partitions, and <topic>.plain, until the file <topic>.<role>.stop exists.

import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, ProducerPool } from '@tsq/client'

const KEYS = 8
const [role, name = '', bytes = '0'] = process.argv.slice(2)
const { options } = await import(resolve('options.mjs'))
const isStopped = (): boolean => existsSync(`${name}.${role}.stop`)
const report = (error: Error): void => console.log(`error ${error.message}`)

async function publish(topic: string): Promise<void> {
  await using pool = new ProducerPool(options)
  pool.on('error', report)
  const publishKey = async (key: string): Promise<void> => {
    for (let n = 0; !isStopped(); n++) {
      const id = `${topic}/${key}/${n}`
      const body = id.padEnd(Number(bytes))
      while (!(await pool.publish(topic, body, { key, id }).then(() => true, report)))
        await sleep(500)
      console.log(`message ${id}`)
      await sleep(200)
    }
  }
  await Promise.all(Array.from({ length: KEYS }, (_, key) => publishKey(String(key))))
}

async function consume(topic: string): Promise<void> {
  await using consumer = new Consumer({ ...options, topic, channel: 'billing', maxInFlight: 30 })
  consumer.on('error', report)
  consumer.run((message) => console.log(`message ${message.text().trim()} ${message.id}`))
  while (!isStopped()) await sleep(200)
}

await Promise.all([name, `${name}.plain`].map(role === 'publish' ? publish : consume))
console.log('done')
