// A program with an embedded broker: publishes the numbers from `first` on and consumes them, until it is killed.

import { Consumer, openBroker, Producer } from 'tsq'

const [dataPath = '', first = '0'] = process.argv.slice(2)
const broker = await openBroker({ dataPath })
const consumer = new Consumer({ topic: 'work', channel: 'hands', nsqd: broker, maxInFlight: 100 })
consumer.run((message) => void process.stdout.write(`handled ${message.text()}\n`))
const producer = new Producer({ nsqd: broker })
for (let number = Number(first); ; number++) {
  await producer.publish('work', String(number))
  process.stdout.write(`published ${number}\n`)
}
