// `tsq record`: keeps what is published, to play it back later.

import type { OptionsOf } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { readKeyLog } from '../command/key-log-file.ts'
import { Reading } from '../command/reading.ts'
import { filesAndFilter, ignoreOtherSources, inputArgument } from '../command/request.ts'
import { counted, size } from '../show/units.ts'
import { Sniffer } from '../sniffer.ts'
import { publishPorts, recordOptions } from './options.ts'
import { Recorder } from './recorder.ts'
import { RecordingFile } from './recording-file.ts'

const PROGRAM = 'tsq record'
/** Packets come up to a second late, and those that have not come are lost when a capture ends. */
const LAST_PACKETS_MS = 1_200
const LONGEST_BODY = 64 * 1024 * 1024

export const record = defineVerb({
  options: recordOptions,
  args: { input: inputArgument },
  examples: [`--for=1h 'topic == "orders" && bytes < 1MB'`, 'nsq.pcap --redact=customer.name'],
  notes: [
    "It captures like [tsq sniff](tsq-sniff.md) and records PUB, MPUB, DPUB, their forms with headers, and HTTP publishes, together with nsqd's responses.",
    'Recordings contain message bodies, so only their owner can read the files. `--redact` masks a field before anything is written. AUTH secrets are never recorded.',
    'The file is flushed every second or after 1 MiB. A publish that was not captured completely is omitted and counted.',
  ],
  async run({ options: values, args, ignore }) {
    const { files, filter } = filesAndFilter(args.input)
    ignoreOtherSources(files, values.proxy, ignore)
    const isLive = files.length === 0 && values.proxy === ''
    const ports = publishPorts(values)
    const stop = new AbortController()
    // A second signal ends the process at once.
    const end = (): void => {
      setTimeout(() => stop.abort(), isLive ? LAST_PACKETS_MS : 0)
    }
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, end)
    const recorder = new Recorder((block) => file.write(block), filter, values.redacted)
    const sniffer = new Sniffer(
      { ports, keptBytes: LONGEST_BODY, looksIntoTunnels: values.decapsulate },
      recorder.event,
    )
    if (values.tlsKeyLog !== '') {
      const isGrowing = files.every((path) => path === '-')
      readKeyLog(sniffer.keyLog, values.tlsKeyLog, isGrowing)
    }
    // Only made when nothing else can be wrong: it must not be there before.
    const file = new RecordingFile({
      path: values.output,
      source: sourceOf(files, values),
      filter: filter?.text,
      redacted: values.redacted,
      maxBytes: values.maxBytes,
      maxAgeMs: values.maxAgeMs,
      onFailure: ({ message }) => {
        // Who goes through a proxy must not suffer.
        if (values.proxy === '') stop.abort()
        else tell(`nothing more is recorded, only passed on: ${message}`)
      },
    })
    try {
      const afterPiece = (): undefined => {
        // What was published lately is in the file, though nothing follows it.
        if (files.length === 0) recorder.tick(Date.now() * 1_000)
      }
      const reading = new Reading(PROGRAM, sniffer, afterPiece, stop.signal)
      if (isLive) await reading.live({ ...values, ports: ports.nsqd, headersOnly: false }, stop)
      else if (files.length === 0) await reading.proxy(values, stop)
      for (const path of files) await reading.file(path)
      sniffer.end()
      const { lost } = reading.totals
      if (lost > 0) recorder.note(`the capture lost ${counted(lost, 'packet')}`)
      recorder.end()
      reading.report()
      if (file.failure !== undefined) throw file.failure
      say(recorder, file.paths)
    } finally {
      file.close()
    }
  },
})

function sourceOf(
  files: readonly string[],
  { proxy, proxyTo, interface: name }: OptionsOf<typeof recordOptions>,
): string {
  if (files.length > 0) return files.join(' ')
  return proxy === '' ? name || 'all interfaces' : `${proxy}, before ${proxyTo}`
}

function say(recorder: Recorder, paths: readonly string[]): void {
  const { messages, bytes, refused, incomplete } = recorder.counts
  const lines = [
    `${counted(messages, 'message')}, ${size(bytes)}, in ${paths.join(' ')}`,
    ...(refused > 0 ? [`refused by nsqd: ${refused}`] : []),
    ...(incomplete > 0 ? [`left out, since the capture lacks bytes of them: ${incomplete}`] : []),
  ]
  lines.forEach(tell)
}

function tell(line: string): void {
  process.stderr.write(`${PROGRAM}: ${line}\n`)
}
