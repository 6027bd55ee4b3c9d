// Traffic captured between Go members: nodeA, nodeB and nodeC on 127.0.0.1, ports 17900 to 17902.

export const KEY = hex('000102030405060708090a0b0c0d0e0f')
export const LOOPBACK = Buffer.of(127, 0, 0, 1)
export const VERSIONS = hex('010502000000')

export function hex(text: string): Buffer {
  const digits = text.replaceAll(/\s/g, '')
  const bytes = Buffer.from(digits, 'hex')
  if (bytes.length * 2 !== digits.length) throw new Error(`not hexadecimal: ${text}`)
  return bytes
}

export const ping = hex(`00 85 a4 4e6f6465 a5 6e6f646542 a5 5365714e6f 01
  aa 536f7572636541646472 a4 7f000001 aa 536f757263654e6f6465 a5 6e6f646541
  aa 536f75726365506f7274 cd 45ec`)
export const oldPing = hex('0082a44e6f6465a56e6f646542a55365714e6f01')
export const ack = hex('02 82 a7 5061796c6f6164 c0 a5 5365714e6f 01')
export const aliveB = hex(`04 86 a441646472 a4 7f000001 ab 496e6361726e6174696f6e 01
  a44d657461 a5 6d65746142 a44e6f6465 a5 6e6f646542 a4506f7274 cd45ed a356736e a6 010502000000`)
export const aliveA = hex(`04 86 a441646472 a4 7f000001 ab 496e6361726e6174696f6e 01
  a44d657461 a5 6d65746141 a44e6f6465 a5 6e6f646541 a4506f7274 cd45ec a356736e a6 010502000000`)
/** Checksum and compound of both. */
export const gossip = Buffer.concat([hex('0c af596b7d 07 02 0042 0042'), aliveB, aliveA])
export const compressedGossip =
  hex(`0c7466f3240982a4416c676f00a3427566da0072000f08002084200143a48290212387d41f000002ac4ae2664c18396ec2d049f3c64d00524dcad00953aa8dc8304248397943
  a64c29372ccba484f2460e9d6645da8db232c78da9000506423c987061c387112756bc987163c78f2147963c194465cc9731abd2b48993ddce9e3f8342041010`)
export const indirectPing = hex(`01 88 a4 4e61636b c3 a4 4e6f6465 a5 6e6f646543 a4 506f7274 cd45ee
  a5 5365714e6f 07 aa 536f7572636541646472 a4 7f000001 aa 536f757263654e6f6465 a5 6e6f646541
  aa 536f75726365506f7274 cd45ec a6 546172676574 a4 7f000001`)
export const nack = hex('0b 81 a5 5365714e6f 07')
export const suspect = hex(`0c 98ce367d 03 83 a446726f6d a56e6f646542
  ab496e6361726e6174696f6e 02 a44e6f6465 a56e6f646543`)
export const suspectedPing =
  hex(`0cd322b6940702004300250085a44e6f6465a56e6f646543a55365714e6f0aaa536f7572636541646472a47f000001aa536f757263654e6f6465a56e6f646541
  aa536f75726365506f7274cd45ec0383a446726f6da56e6f646541ab496e6361726e6174696f6e02a44e6f6465a56e6f646543`)
export const leave = hex(`0c 2c95aadb 05 83 a446726f6d a56e6f646542
  ab496e6361726e6174696f6e 01 a44e6f6465 a56e6f646542`)
/** Version 0.1.5 sends an empty `From`. */
export const oldLeave = hex(`0c 2d4cc3f4 05 83 a446726f6d a0
  ab496e6361726e6174696f6e 01 a44e6f6465 a56e6f646542`)
export const userBroadcast = hex('0c a7077cd3 08 68656c6c6f2d62726f616463617374')
export const pushPull = hex(`06 83 a44a6f696e c3 a54e6f646573 01 ac5573657253746174654c656e 06
  87 a441646472 a4 7f000001 ab 496e6361726e6174696f6e 01 a44d657461 a5 6d65746142
  a44e616d65 a5 6e6f646542 a4506f7274 cd45ed a55374617465 00 a356736e a6 010502000000
  73 74 61 74 65 42`)
export const streamUser = Buffer.concat([
  hex('08 81 aa 557365724d73674c656e 0c'),
  Buffer.from('reliable-msg'),
])
export const error = Buffer.concat([
  hex('0d 81 a5 4572726f72 da 003a'),
  Buffer.from('remote state is encrypted and encryption is not configured'),
])
export const encryptedAck = hex(
  '01a8fbc80a173feb81f78c1eba713823d4ba07c4e8b1d4d586d23dd0ca45833fdb4eb592793b8653e1d4572f087819',
)
export const paddedPing =
  hex(`00ff180b45211ab1a0c4f9bfafbd4386cb1dd20c4156ef5d2fe17c86b655c657a0801d4e97afcdadb6008c6a5803219f08aca60bfa7eb4f51e48ac4bd811bf7676
  dd18dcaddc77f0ad69e86f41148f7a61232bf563fe53984ff83c9a3e77d92b74a58f49efd20ca6c80517f30f`)
export const labelledAck = Buffer.concat([hex('f4 03 747371'), ack])
export const labelledEncryptedAck = hex(
  'f4037473710146fdd61d0f31bfd8d2e175fa42135a7413a88d1bf714ea1db91a5fecd7a0bb654c4da89f1898cfa0c2e66e631574',
)
/** Labelled, encrypted, compressed: "reliable-msg " twenty times. */
export const labelledStream =
  hex(`f403747371 0a0000009501c7083fa03f4f0f9a3367bf044bbc6629cd9188760f2999399e2be9755079017fac1d07686f2f877443d1a21946eb92dadac867cb8acae1d01d2e4168
  669e95136c346d1635284d9a0308199563790356f2e4f8d19c5d9cb23caad38a6aa07a59f03df5c484a4c54b89a43eb0669b6e4d81b4f8a90d1d3e18ffeae5db55ed
  1b044f0853cc90118f871018110ebfcd439c8904950b`)
/** "best-effort-msg " eight times. */
export const compressedUser = hex(
  '0ce8900e530982a4416c676f00a3427566da00420011882933874e8b3266ccbc9163b0cd9c332006163c987061c38711091a44a890610b8710256eace81164c6891c2d7ec4289262c78b2135ba5469b265ca92180302',
)

export const all: Readonly<Record<string, Buffer>> = {
  ping,
  oldPing,
  ack,
  aliveB,
  gossip,
  compressedGossip,
  indirectPing,
  nack,
  suspect,
  suspectedPing,
  leave,
  oldLeave,
  userBroadcast,
  pushPull,
  streamUser,
  error,
  encryptedAck,
  paddedPing,
  labelledAck,
  labelledEncryptedAck,
  labelledStream,
  compressedUser,
}
