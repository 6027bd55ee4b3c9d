// The certificate authority with which a command verifies nsqd.

import type { SecureContextOptions } from 'node:tls'

import { text } from '../options/kinds.ts'
import type { Option } from '../options/option.ts'
import { loadClientTls } from '../tls/settings.ts'

const flag = 'nsqd-tls-root-ca-file'

export function nsqdCaOption(section: { readonly group?: string } = {}): Option<string> {
  return text({
    flag,
    default: '',
    ...section,
    doc: 'PEM file of CA certificates for verifying nsqd; connections to its TCP port then require TLS',
  })
}

/** Client options to spread; none without a file. @throws {StartupError} */
export function nsqdTlsOf(file: string): { readonly tls?: SecureContextOptions } {
  return file === '' ? {} : { tls: loadClientTls({ rootCa: { flag, file } }) }
}
