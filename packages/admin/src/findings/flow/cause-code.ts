/** The code of a refusal or a denial in `/stats`. */
export function codeOf({ code, error }: { code?: string | undefined; error: string }): string {
  return code ?? codeInLegacyText(error)
}

/**
 * An nsqd up to 0.4.0 reports only the text of a refusal or denial, so its code is read from that.
 */
function codeInLegacyText(error: string): string {
  if (/\bENOSPC\b/.test(error)) return 'ENOSPC'
  return error.startsWith('TLS ') ? 'TLS_HANDSHAKE_FAILED' : error.split(/:? /, 1)[0]!
}
