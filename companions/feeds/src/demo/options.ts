import {
  defineOptions,
  integer,
  isHostPort,
  listenAddress,
  logOptions,
  type OptionsOf,
  serverAddress,
} from '@tsq/daemon'

import { MAX_PEOPLE } from './people.ts'

/** The flags of `tsq feeds demo`. */
export const demoOptions = defineOptions({
  ...logOptions('feeds demo'),

  httpAddress: listenAddress({
    flag: 'http-address',
    default: '127.0.0.1:4191',
    doc: 'address of the demo page, host:port',
  }),
  feedsHttpAddress: serverAddress({
    flag: 'feeds-http-address',
    use: { protocol: 'http', usualPort: 4180 },
    default: '127.0.0.1:4180',
    doc: 'address of tsq feeds, host:port. It must run without --api-secret-file and with --max-page-size=1000; live updates need its --realtime-address',
    check: checkAddress,
  }),
  nsqdHttpAddress: serverAddress({
    flag: 'nsqd-http-address',
    default: '',
    doc: 'HTTP address of the nsqd that tsq feeds uses, host:port, to show the backlog',
    check: (address) => (address === '' ? undefined : checkAddress(address)),
  }),
  nsqadminHttpAddress: serverAddress({
    flag: 'nsqadmin-http-address',
    use: { protocol: 'http', usualPort: 4171 },
    default: '',
    doc: 'address of nsqadmin, host:port, for a link on the page',
    check: (address) => (address === '' ? undefined : checkAddress(address)),
  }),
  people: integer({
    flag: 'people',
    default: MAX_PEOPLE,
    min: 2,
    max: MAX_PEOPLE,
    doc: 'number of simulated users',
  }),
  postsPerSecond: integer({
    flag: 'posts',
    default: 5,
    min: 0,
    max: 100,
    doc: 'posts per second by all users together',
  }),
})

function checkAddress(address: string): string | undefined {
  return isHostPort(address) ? undefined : 'must be host:port, without TLS or a path'
}

export type DemoOptions = OptionsOf<typeof demoOptions>
