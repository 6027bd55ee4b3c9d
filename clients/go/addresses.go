package tsq

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const (
	defaultHost = "127.0.0.1"
	httpPort    = "4151"
	httpsPort   = "4152"
	defaultURL  = "http://" + defaultHost + ":" + httpPort
	// useHTTPPort ends every message about an address that is not nsqd's.
	useHTTPPort = "give nsqd's HTTP address, whose port is usually " + httpPort
)

// parseAddresses returns distinct URLs. An entry may have several, as an environment variable does.
func parseAddresses(given []string, hasTLS bool) (urls []string, err error) {
	if len(given) == 0 {
		given = []string{defaultURL}
	}
	for _, entry := range given {
		if strings.Trim(entry, ", \t\r\n") == "" {
			return nil, errors.New("tsq: an address in URLs is empty; omit URLs for " + defaultURL)
		}
		// This comes first, so that no message below can have a part of a password.
		if scheme, _, ok := strings.Cut(strings.TrimSpace(entry), "://"); strings.Contains(entry, "@") {
			if ok && !isHTTP(scheme) && !strings.Contains(scheme, ":") {
				return nil, wrongScheme(scheme)
			}
			return nil, errors.New("tsq: give the login as Secret, not in URLs")
		}
		for address := range strings.FieldsSeq(strings.ReplaceAll(entry, ",", " ")) {
			if address, err = parseAddress(address, hasTLS); err != nil {
				return nil, err
			}
			if !slices.Contains(urls, address) {
				urls = append(urls, address)
			}
		}
	}
	return urls, nil
}

func parseAddress(address string, hasTLS bool) (string, error) {
	scheme, rest, hasScheme := strings.Cut(address, "://")
	usualPort := httpPort
	if !hasScheme {
		if scheme, rest = "http", strings.TrimPrefix(address, "//"); hasTLS {
			scheme, usualPort = "https", httpsPort
		}
	}
	if scheme = strings.ToLower(scheme); !isHTTP(scheme) {
		return "", wrongScheme(scheme)
	}
	host, path, _ := strings.Cut(rest, "/")
	if host != "" && strings.Trim(host, "0123456789") == "" {
		host = ":" + host
	} else if strings.Contains(host, ":") && net.ParseIP(host) != nil {
		host = "[" + host + "]"
	}
	parsed, err := url.Parse(scheme + "://" + host + "/" + path)
	if err != nil || host == "" || strings.HasSuffix(host, ":") || strings.ContainsAny(rest, "?#") {
		return "", fmt.Errorf("tsq: an address in URLs must look like %s, not %q", defaultURL, address)
	}
	if hasTLS && scheme != "https" {
		return "", fmt.Errorf("tsq: TLS is configured, but %s is not an https URL", address)
	}
	// With a scheme, a missing port is that of a load balancer: 80 or 443.
	if parsed.Hostname() == "" || !hasScheme && parsed.Port() == "" {
		host = net.JoinHostPort(cmp.Or(parsed.Hostname(), defaultHost), cmp.Or(parsed.Port(), usualPort))
	}
	return strings.TrimRight(scheme+"://"+host+"/"+path, "/"), nil
}

// checkAllOrNoTLS is for a client with a secret, which it sends to whichever address it turns to.
func checkAllOrNoTLS(urls []string, transport http.RoundTripper) error {
	isSecure := func(address string) bool { return strings.HasPrefix(address, "https:") }
	if !slices.ContainsFunc(urls, isSecure) && !hasCertificates(transport) {
		return nil
	}
	for _, address := range urls {
		if !isSecure(address) {
			return fmt.Errorf("tsq: the client has TLS, but %s would get the Secret without it; write https:// before each address in URLs", address)
		}
	}
	return nil
}

// hasCertificates looks further than for a TLSClientConfig, which net/http also makes by itself.
func hasCertificates(transport http.RoundTripper) bool {
	own, ok := transport.(*http.Transport)
	if !ok || own.TLSClientConfig == nil {
		return false
	}
	config := own.TLSClientConfig
	return config.RootCAs != nil || len(config.Certificates) > 0 || config.GetClientCertificate != nil ||
		config.ServerName != "" || config.InsecureSkipVerify
}

func isHTTP(scheme string) bool {
	return strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "https")
}

func wrongScheme(scheme string) error {
	return fmt.Errorf("tsq: URLs has a %s:// address, but the library talks only to nsqd, over HTTP; %s, such as %s", scheme, useHTTPPort, defaultURL)
}
