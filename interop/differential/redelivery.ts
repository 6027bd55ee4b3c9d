import { line, sized } from './commands.ts'
import { MAGIC, type Part, type Script, type Step } from './script.ts'

const TOPIC = 'redelivery'
const BODY = 'm0'

function send(hasResponse: boolean, ...parts: Part[]): Step {
  return { kind: 'send', on: 0, isSubscribed: true, hasResponse, parts }
}

const requeue = send(false, Buffer.from('REQ '), { idOf: BODY }, Buffer.from(' 0\n'))

/** Requeues a message twice, so that attempt counts are compared. Few generated scripts get that far. */
export const REDELIVERY: Script = {
  name: TOPIC,
  topics: [TOPIC],
  via: 'http',
  steps: [
    { kind: 'open', on: 0, magic: MAGIC },
    { kind: 'send', on: 0, hasResponse: true, parts: [line('SUB', TOPIC, 'c')] },
    send(false, line('RDY', '100')),
    send(true, line('PUB', TOPIC), sized(Buffer.from(BODY))),
    requeue,
    requeue,
    send(false, Buffer.from('FIN '), { idOf: BODY }, Buffer.from('\n')),
  ],
}
