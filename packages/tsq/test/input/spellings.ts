import type { ValueKind } from '@tsq/protocol/values'

interface Spellings {
  /** Each row has a value and the ways to write it. There are several, since ranges differ. */
  readonly good: readonly (readonly [value: number | undefined, ...texts: string[]])[]
  readonly bad: readonly string[]
}

const NEVER = ['', ' ', 'soon', 'NaN', 'undefined', 'null', '$VALUE']

export const SPELLINGS: Readonly<Record<ValueKind, Spellings>> = {
  duration: {
    good: [
      [2_000, '2s', '2 sec', '0:00:02', 'PT2S'],
      [30_000, '30s', '30S', ' 30s\r\n', '30 seconds', '0.5m', '30000ms', '0:00:30', 'PT30S'],
      [90_000, '90s', '1m30s', '1 min 30 sec', '0:01:30', 'PT1M30S'],
      [604_800_000, '168h', '7d', '1w', '7 days, 0:00:00', 'P7D'],
    ],
    bad: [
      ...NEVER,
      '30',
      ...'1M 1mo 1y 1m30 1,5s 1e1s 30s; 30ss s 1:30 P1M PT −30s'.split(' '),
      '-1 day, 23:59:30',
    ],
  },
  time: {
    good: [
      [
        Date.UTC(2026, 0, 31, 7),
        '2026-01-31T07:00:00Z',
        '2026-01-31T07:00:00.000000+00:00',
        '2026-01-31 7:00 UTC',
        '2026-01-31 08:00:00 +0100 CET',
        '2026-01-30 11:00 PM PST',
      ],
      [new Date(2026, 0, 31, 7).getTime(), '2026-01-31T07:00', ' 2026-01-31 07:00:00\r\n'],
    ],
    bad: [
      ...NEVER,
      ...'2026-02-30 2026-01-31T25:00Z 01/02/2026 07:00 07:00:00 1769842800 -2h'.split(' '),
      '2026-01-31 07:00 IST',
      '2026-01-31T07:00:00 01:00',
    ],
  },
  integer: {
    good: [
      [5, '5', '+5'],
      [2_000, '2000', '+2000'],
    ],
    bad: [...NEVER, ...'2.000 2,000 5.5 5x 2k 5s ５ --5'.split(' '), '2 000'],
  },
  number: {
    good: [
      [0.5, '0.5', '0.50', '.5', '+0.5'],
      [1, '1', '1.0', '+1'],
    ],
    bad: [...NEVER, ...'0,5 0.5.0 1/2 0.5x .'.split(' ')],
  },
  size: {
    good: [[1_048_576, '1MB', '1MiB', '1 mb', '1024KB', '1048576B']],
    bad: [...NEVER, ...'1,5MB 1.000 1,000 1Mbit MB -1MB 1.5'.split(' ')],
  },
  rate: {
    good: [
      [500, '500', '500/s', '500.0', ' 500 '],
      [undefined, '30/m', '30/min', '30 / Minute', '30/60s', '30/PT1M'],
    ],
    bad: [...NEVER, ...'0/s 0/h -5 5/ /s 5/s/s 5/2 5/month 5/1M 1.000 1,000 5k'.split(' ')],
  },
  filter: {
    good: [[undefined, 'json:/customer/id=c7']],
    bad: [
      ...NEVER,
      ...'a=1 /a=1 $.a=1 json:a=1 json:/a json:/a>1 json:/a<>1 json:/a~=1'.split(' '),
    ],
  },
}
