// A chat without a server. Start one, then more with the address that it prints:
//   node chat.mjs ann
//   node chat.mjs bob 127.0.0.1:41234
import { createInterface } from 'node:readline'
import { lan, Memberlist } from '@tsq/memberlist'

const [name = 'somebody', ...friends] = process.argv.slice(2)
const address = process.env['CHAT_ADDRESS'] ?? '127.0.0.1'
const chat = await Memberlist.create({ ...lan(), name, bind: { address, port: 0 } })

chat.on('join', (member) => console.log(`* ${member.name} is here`))
chat.on('leave', (member, reason) => console.log(`* ${member.name} is gone (${reason})`))
chat.on('message', (text, from, kind) => {
  console.log(
    `${from?.name ?? 'a whisper'}${kind === 'packet' ? ' to you' : ''}: ${text.toString()}`,
  )
})

if (friends.length > 0) await chat.join(friends)
console.log(`* friends join with: node chat.mjs <name> ${chat.address}`)

const lines = createInterface({ input: process.stdin })
lines.on('line', (line) => {
  const [, friend, secret = ''] = /^@(\S+) (.+)/.exec(line) ?? []
  if (friend === undefined) chat.broadcast(Buffer.from(line))
  else if (chat.member(friend) !== undefined) chat.sendBestEffort(friend, Buffer.from(secret))
  else console.log(`* nobody is called ${friend}`)
})
lines.on('close', () => void chat[Symbol.asyncDispose]())
