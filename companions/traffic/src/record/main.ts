// `tsq record`: saves publishes or HTTP exchanges for a later replay.

import type { OptionsOf } from '@tsq/daemon'
import { defineVerb, UsageError } from '@tsq/daemon/command'

import type { CaptureAccount } from '../account.ts'
import { Input } from '../capture/input.ts'
import { filesAndFilter, inputArgument } from '../command/request.ts'
import { compileExchangeFilter, type ExchangeFilter } from '../filter/exchange-filter.ts'
import { compileFilter, type Filter } from '../filter/filter.ts'
import type { Masking } from '../http/masking.ts'
import { routesWith } from '../http/route.ts'
import { lossesIn } from '../pipeline/account-report.ts'
import { ignoreOtherProtocol, ignoreOtherSources } from '../pipeline/options.ts'
import { Pipeline } from '../pipeline/pipeline.ts'
import { onFirstSignal } from '../pipeline/signals.ts'
import { safely, withSafeErrors } from '../show/safe-text.ts'
import { counted, size, whole } from '../show/units.ts'
import type { Listener } from '../sniffer.ts'
import { ExchangeRecorder } from './http/exchange-recorder.ts'
import { exchangeWriter, formatOf, onlyForHttp } from './http/exchange-writer.ts'
import { closeMasked, MASKED_AT_END, maskingFor } from './http/file-masking.ts'
import { MessageMasking } from './message-masking.ts'
import { whyNoPublishes } from './no-publishes.ts'
import { HTTP_OUTPUT, recordOptions } from './options.ts'
import { MAX_BODY_BYTES, Recorder, type SizeLimit } from './recorder.ts'
import { RecordingFile } from './recording-file.ts'
import { externalAddresses } from './this-machine.ts'

type RecordValues = OptionsOf<typeof recordOptions>
type AnyFilter = Filter | ExchangeFilter

interface Setup<F> {
  readonly values: RecordValues
  readonly files: readonly string[]
  readonly write: (piece: Buffer) => void
  readonly filter: F | undefined
  readonly hosts: readonly string[]
  readonly limit: SizeLimit | undefined
}

/** The part of the command that depends on the protocol. */
interface Recording {
  readonly listener: Listener
  readonly masking?: Masking
  tick(at: number): void
  /** Writes the rest. @param account absent after a failure */
  end(account?: CaptureAccount): void
  summary(paths: readonly string[], pipeline: Pipeline): string[]
}

export const record = defineVerb({
  options: recordOptions,
  args: { input: inputArgument },
  examples: [
    `--for=1h 'topic == "orders" && bytes < 1MB'`,
    'nsq.pcap --redact=customer.name',
    '--strict --max-size=100MB --max-total-size=10GB',
    `--protocol=http --port=8080 --output=shop.gor.gz 'path != "/health"'`,
  ],
  notes: [
    "It captures like [tsq sniff](tsq-sniff.md) and records PUB, MPUB, DPUB, their forms with headers, and HTTP publishes, together with nsqd's responses.",
    'With `--protocol=http` it records the [requests and responses of any HTTP/1.x server](../../guides/companions/capturing.md#http-traffic). Authorization, cookies and the [passwords, tokens and keys that it recognises](../traffic.md#masking) are masked, unless `--keep-credentials` is given.',
    'Recordings contain message bodies, so only their owner can read the files. Under `sudo`, that is the user who ran it. [Fields and headers with the names of secrets](../traffic.md#masking) are masked in messages too, unless `--keep-credentials` is given. `--redact` masks a further field before anything is written. AUTH secrets are never recorded.',
    'The file is flushed every second or after 1 MiB. The command ends with an [account of the capture](../../guides/companions/capturing.md). Any loss is also noted in the recording, and `tsq replay` reports it.',
  ],
  run({ options: values, args, ignore, warn }) {
    const isHttp = values.protocol === 'http'
    const format = formatOf(values.output)
    if (isHttp && format === 'har')
      throw new UsageError(
        'a HAR file cannot be flushed or rotated; record to .tsqrec, and then run tsq recording convert',
      )
    if (!isHttp && format !== 'tsqrec') warn(onlyForHttp(values.output))
    ignoreOtherProtocol(values.protocol, ignore)
    const run = <F extends AnyFilter>(
      compile: (text: string) => F,
      recordingFor: (setup: Setup<F>) => Recording | Promise<Recording>,
    ): Promise<boolean> => {
      const input = filesAndFilter(args.input, compile)
      ignoreOtherSources(input.files, values.proxy, ignore)
      return withSafeErrors(() => runRecord(input, values, recordingFor, safely(warn)))
    }
    return isHttp
      ? run((text) => compileExchangeFilter(text, routesWith(values.routes)), httpRecording)
      : run(compileFilter, nsqRecording)
  },
})

async function runRecord<F extends AnyFilter>(
  { files, filter }: { readonly files: readonly string[]; readonly filter: F | undefined },
  values: RecordValues,
  recordingFor: (setup: Setup<F>) => Recording | Promise<Recording>,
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
  const isHttp = values.protocol === 'http'
  const file = new RecordingFile({
    path: isHttp && values.output === recordOptions.output.default ? HTTP_OUTPUT : values.output,
    source: sourceOf(files, values),
    ...(isHttp && { protocol: 'http', isBare: formatOf(values.output) === 'gor' }),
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
  const recording = await recordingFor({
    values,
    files,
    write: file.write,
    filter,
    hosts: files.length === 0 ? externalAddresses() : [],
    limit: maxTotalBytes > 0 ? limit : undefined,
  })
  const pipeline = new Pipeline({
    command: 'tsq record',
    values,
    forMs: values.forMs,
    keptBytes: isHttp ? values.maxBodyBytes : MAX_BODY_BYTES,
    listener: recording.listener,
    onProgress: (now) => {
      recording.tick(now)
      return undefined
    },
    warn,
  })
  using _ = onFirstSignal(() => pipeline.stop())
  if (recording.masking?.needsSecondPass === true) warn(MASKED_AT_END)
  let isMasked: boolean
  try {
    await (files.length === 0
      ? pipeline.readLive({ ...values, filter })
      : pipeline.readFiles(inputs))
    recording.end(pipeline.account)
  } catch (error) {
    recording.end()
    file.removeIfEmpty()
    throw error
  } finally {
    isMasked = await closeMasked(file, recording.masking, warn)
  }
  if (file.failure !== undefined) throw file.failure
  for (const line of recording.summary(file.paths, pipeline)) warn(line)
  if (
    recording.masking?.needsSecondPass === true &&
    maxTotalBytes > 0 &&
    file.totalBytes > maxTotalBytes
  )
    warn(`masking has made the files larger than --max-total-size: ${size(file.totalBytes)}`)
  return pipeline.report() && isMasked
}

function nsqRecording({ values, write, ...options }: Setup<Filter>): Recording {
  const masking = values.redactsSecrets ? new MessageMasking() : undefined
  const recorder = new Recorder(write, { ...options, redacted: values.redacted, masking })
  return {
    listener: recorder.event,
    tick: (at) => recorder.tick(at),
    end(account) {
      if (account !== undefined) {
        recorder.addProblemsTo(account)
        if (recorder.isFull)
          account.addProblem('publishes after --max-total-size were not recorded')
        for (const loss of lossesIn(account)) recorder.note(loss)
      }
      recorder.end()
    },
    summary(paths, pipeline) {
      const { messages, bytes, refused, unanswered } = recorder.counts
      return [
        `${counted(messages, 'message')}, ${size(bytes)}, in ${paths.join(' ')}`,
        refused > 0 && `publishes refused by nsqd: ${whole(refused)}`,
        unanswered > 0 && `publishes whose response was not captured: ${whole(unanswered)}`,
        ...(masking?.report ?? []),
        ...(messages > 0 ? recorder.redaction.warnings : []),
        messages === 0 && `no messages: ${whyNoPublishes(recorder, pipeline)}`,
      ].filter((line) => line !== false)
    },
  }
}

async function httpRecording({
  values,
  files,
  write,
  ...options
}: Setup<ExchangeFilter>): Promise<Recording> {
  const writer = exchangeWriter(formatOf(values.output), write)
  return new ExchangeRecorder(writer, {
    ...options,
    masking: await maskingFor(values, files),
  })
}

function sourceOf(files: readonly string[], values: RecordValues): string {
  const { proxy, proxyTo, interface: name } = values
  // The header is repeated in every file, and has a size limit.
  if (files.length > 10) return `${files[0]} and ${files.length - 1} more files`
  if (files.length > 0) return files.join(' ')
  return proxy === '' ? name || 'all interfaces' : `${proxy}, a proxy for ${proxyTo}`
}
