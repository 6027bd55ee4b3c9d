// tshark as an independent reference for TCP reassembly.

import { execFileSync } from 'node:child_process'

import { commandMissing } from '@tsq/testing'

/** Returns the reason to skip a test, or false if it must run. */
export function tsharkMissing(): string | false {
  return commandMissing('tshark', 'apt-get install tshark')
}

/** A connection's bytes by source port. tshark inserts a note where bytes are missing. */
export type Followed = ReadonlyMap<number, Buffer>

export function follow(file: string, streams: number): Followed[] {
  const wanted = Array.from({ length: streams }, (_, n) => ['-z', `follow,tcp,raw,${n}`]).flat()
  const output = execFileSync('tshark', ['-r', file, '-q', ...wanted], {
    encoding: 'latin1',
    maxBuffer: 256 << 20,
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const parts = output.split('Filter: tcp.stream eq ').slice(1)
  return parts
    .map((part) => ({ stream: Number.parseInt(part, 10), followed: parse(part) }))
    .toSorted((a, b) => a.stream - b.stream)
    .map(({ followed }) => followed)
}

function parse(part: string): Followed {
  const [, ...lines] = part.split('\n')
  const ports = lines.slice(0, 2).map((line) => Number(line.slice(line.lastIndexOf(':') + 1)))
  const hex = lines.slice(2).filter((line) => /^\t?[0-9a-f]+$/.test(line))
  const of = (isSecond: boolean): Buffer => {
    const own = hex.filter((line) => line.startsWith('\t') === isSecond)
    return Buffer.from(own.map((line) => line.trim()).join(''), 'hex')
  }
  return new Map([
    [ports[0]!, of(false)],
    [ports[1]!, of(true)],
  ])
}
