// `tsq sniff` and its views.

import { argument, defineVerb, type Invocation, UsageError } from '@tsq/daemon/command'

import { compileExchangeFilter } from '../filter/exchange-filter.ts'
import { compileFilter } from '../filter/filter.ts'
import type { Narrowing } from '../filter/kernel-filter.ts'
import { routesWith } from '../http/route.ts'
import { ignoreOtherProtocol, ignoreOtherSources } from '../pipeline/options.ts'
import { safely, withSafeErrors } from '../show/safe-text.ts'
import { httpSniffing } from './http.ts'
import { runSniff, type SniffingFor } from './main.ts'
import { nsqSniffing } from './nsq.ts'
import { sniffOptions } from './options.ts'
import { filesAndFilter, inputArgument as input, type Request } from './request.ts'

const shared = {
  options: sniffOptions,
  args: { input },
  ignored: ['html'],
  isStreaming: true,
} as const

export const sniff = defineVerb({
  ...shared,
  examples: [
    `'topic == "orders" && latency > 50ms'`,
    'nsq.pcap --json',
    '--proxy=127.0.0.1:4152',
    `--protocol=http --port=8080 'status >= 500 || latency > 1s'`,
  ],
  notes: [
    "A live capture starts `tcpdump` or `dumpcap`; only that program needs capture privileges. Without them, point the client at `--proxy`. For another machine: `ssh host sudo tcpdump -i any -U -w - port 4150 | tsq sniff -`. It also works with NSQ's nsqd.",
    'It reads pcap and pcapng, plain or compressed, and merges several files by packet time. Traffic between nsqd and nsqlookupd is decoded too: always in files, and live with `--port=4150,4151,4160`. There is also a [Wireshark plugin](../../../contrib/wireshark/nsq.lua).',
    "TLS connections, compressed or not, are decrypted with a key log from nsqd's or Node's `--tls-keylog` or Go's `KeyLogWriter`, or with secrets embedded by `editcap --inject-secrets tls,secrets.log`. Otherwise only the TLS version is shown.",
    'With `--protocol=http` it shows the [exchanges of any HTTP/1.x server](../../guides/companions/capturing.md#http-traffic), one line each.',
    'It ends with an [account of the capture](../../guides/companions/capturing.md) on standard error: how many payload bytes were decoded, and why the others were not.',
    'Bytes missing from the capture are shown as `hole`. `--json` prints one event per line. Times are in nanoseconds, and `t` is a string to keep its precision.',
  ],
  run: (invocation) => show('lines', invocation),
})

export const sniffSummary = defineVerb({
  ...shared,
  ignored: ['maxShownBytes', 'redacted', 'redactsSecrets', 'keepsCredentials', 'redactedHeaders'],
  examples: ['--for=30s', 'nsq.pcap --html', '--protocol=http web.pcap'],
  notes: [
    'It also lists the most redelivered messages. `RDY full` is the share of time in which consumers were at their RDY limit, so that the channel waited for its handlers.',
    'With `--protocol=http` it shows statuses and latency percentiles by route.',
  ],
  run: (invocation) => show('summary', invocation),
})

export const sniffTop = defineVerb({
  ...shared,
  ignored: [
    'html',
    'json',
    'maxShownBytes',
    'redacted',
    'redactsSecrets',
    'keepsCredentials',
    'redactedHeaders',
  ],
  examples: ['-i eth0'],
  run: (invocation) => show('top', invocation),
})

export const sniffConn = defineVerb({
  ...shared,
  args: {
    number: argument(
      'a connection number, such as 2 for "#2"',
      (word) => /^#?\d+$/.exec(word)?.[0],
    ),
    input,
  },
  examples: ['2 nsq.pcap'],
  run: (invocation) => show('conn', invocation, invocation.args.number),
})

export const sniffTrace = defineVerb({
  ...shared,
  args: {
    id: argument('a message id, or the id that it was published with if its consumer gets headers'),
    input,
  },
  examples: ['18a423ccc1669000 nsq.pcap', 'receipt-17 nsq.pcap'],
  run: (invocation) => show('trace', invocation, invocation.args.id),
})

function show(
  verb: Request['verb'],
  invocation: Invocation<typeof sniffOptions, typeof shared.args>,
  subject = '',
): Promise<boolean> {
  const { options, args, ignore, warn } = invocation
  const run = <F extends Narrowing>(
    compile: (text: string) => F,
    sniffingFor: SniffingFor<F>,
  ): Promise<boolean> => {
    const { files, filter } = filesAndFilter(args.input, compile)
    if (files.some((file) => file !== '-')) {
      if (verb === 'top')
        throw new UsageError('needs live traffic; use "tsq sniff summary" for a file')
      if (options.metricsAddress !== '')
        throw new UsageError('--metrics-address needs live traffic')
    }
    ignoreOtherSources(files, options.proxy, ignore)
    ignoreOtherProtocol(options.protocol, ignore)
    if (verb === 'summary' && options.html) ignore(['json'], 'with --html')
    const request = { verb, subject, files, filter, values: options }
    return withSafeErrors(() => runSniff(request, sniffingFor, safely(warn)))
  }
  if (options.protocol === 'nsq') return run(compileFilter, nsqSniffing)
  if (verb === 'trace')
    throw new UsageError('follows NSQ messages; for HTTP, give tsq sniff a filter')
  if (options.headersOnly) throw new UsageError('--headers-only would cut off HTTP headers')
  return run((text) => compileExchangeFilter(text, routesWith(options.routes)), httpSniffing)
}
