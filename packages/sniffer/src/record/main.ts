// `tsq record`: saves publishes for a later replay.

import type { OptionsOf } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { Input } from '../capture/input.ts'
import { filesAndFilter, inputArgument } from '../command/request.ts'
import type { Filter } from '../filter/filter.ts'
import { lossesIn } from '../pipeline/account-report.ts'
import { ignoreOtherSources } from '../pipeline/options.ts'
import { Pipeline } from '../pipeline/pipeline.ts'
import { onFirstSignal } from '../pipeline/signals.ts'
import { safely, withSafeErrors } from '../show/safe-text.ts'
import { counted, size, whole } from '../show/units.ts'
import { whyNoPublishes } from './no-publishes.ts'
import { recordOptions } from './options.ts'
import { MAX_BODY_BYTES, Recorder } from './recorder.ts'
import { RecordingFile } from './recording-file.ts'
import { externalAddresses } from './this-machine.ts'

type RecordValues = OptionsOf<typeof recordOptions>

export const record = defineVerb({
  options: recordOptions,
  args: { input: inputArgument },
  examples: [
    `--for=1h 'topic == "orders" && bytes < 1MB'`,
    'nsq.pcap --redact=customer.name',
    '--strict --max-size=100MB --max-total-size=10GB',
  ],
  notes: [
    "It captures like [tsq sniff](tsq-sniff.md) and records PUB, MPUB, DPUB, their forms with headers, and HTTP publishes, together with nsqd's responses.",
    'Recordings contain message bodies, so only their owner can read the files. `--redact` masks a field before anything is written. AUTH secrets are never recorded.',
    'The file is flushed every second or after 1 MiB. The command ends with an [account of the capture](../../guides/traffic/capturing.md). Any loss is also noted in the recording, and `tsq replay` reports it.',
  ],
  run({ options: values, args, ignore, warn }) {
    const { files, filter } = filesAndFilter(args.input)
    ignoreOtherSources(files, values.proxy, ignore)
    return withSafeErrors(() => runRecord(values, files, filter, safely(warn)))
  },
})

async function runRecord(
  values: RecordValues,
  files: readonly string[],
  filter: Filter | undefined,
  warn: (text: string) => void,
): Promise<boolean> {
  const { redacted, maxBytes, maxAgeMs, maxTotalBytes } = values
  const inputs = await Input.openAll(files)
  const isProxy = files.length === 0 && values.proxy !== ''
  // The clients of a proxy must keep their connections.
  const stop = (reason: string): void => {
    warn(isProxy ? `${reason}; recording has stopped, forwarding continues` : `${reason}; stopping`)
    if (!isProxy) pipeline.stop()
  }
  const file = new RecordingFile({
    path: values.output,
    source: sourceOf(files, values),
    filter: filter?.text,
    redacted,
    maxBytes,
    maxAgeMs,
    onFailure: ({ message }) => stop(`cannot write the recording: ${message}`),
  })
  const limit = {
    // The next block may start a new file.
    room: () => maxTotalBytes - file.totalBytes - (maxBytes + maxAgeMs > 0 ? file.headerBytes : 0),
    onReached: () => stop('reached --max-total-size'),
  }
  const recorder = new Recorder(file.write, {
    filter,
    redacted,
    hosts: files.length === 0 ? externalAddresses() : undefined,
    limit: maxTotalBytes > 0 ? limit : undefined,
  })
  const pipeline = new Pipeline({
    command: 'tsq record',
    values,
    forMs: values.forMs,
    keptBytes: MAX_BODY_BYTES,
    listener: recorder.event,
    onProgress: (now) => {
      recorder.tick(now)
      return undefined
    },
    warn,
  })
  using _ = onFirstSignal(() => pipeline.stop())
  try {
    await (files.length === 0
      ? pipeline.readLive({ ...values, filter })
      : pipeline.readFiles(inputs))
    recorder.addProblemsTo(pipeline.account)
    if (recorder.isFull)
      pipeline.account.addProblem('publishes after --max-total-size were not recorded')
    for (const loss of lossesIn(pipeline.account)) recorder.note(loss)
    recorder.end()
  } catch (error) {
    recorder.end()
    file.removeIfEmpty()
    throw error
  } finally {
    file.close()
  }
  if (file.failure !== undefined) throw file.failure
  const { messages, bytes, refused, unanswered } = recorder.counts
  warn(`${counted(messages, 'message')}, ${size(bytes)}, in ${file.paths.join(' ')}`)
  if (refused > 0) warn(`publishes refused by nsqd: ${whole(refused)}`)
  if (unanswered > 0) warn(`publishes whose response was not captured: ${whole(unanswered)}`)
  if (messages === 0) warn(`no messages: ${whyNoPublishes(recorder, pipeline)}`)
  return pipeline.report()
}

function sourceOf(files: readonly string[], values: RecordValues): string {
  const { proxy, proxyTo, interface: name } = values
  // The header is repeated in every file, and has a size limit.
  if (files.length > 10) return `${files[0]} and ${files.length - 1} more files`
  if (files.length > 0) return files.join(' ')
  return proxy === '' ? name || 'all interfaces' : `${proxy}, a proxy for ${proxyTo}`
}
