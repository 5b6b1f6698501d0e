package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/internal/human"
	"nova/internal/linefile"
	"nova/prod/client"
	"nova/prod/s2"
)

// keyVariable has no flag: other users can see a command line.
const keyVariable = "NOVA_ENCRYPTION_KEY"

// keyFlag says where the verbs find the key of encrypted streams.
type keyFlag struct{ keyFile string }

func (k *keyFlag) register(f *pflag.FlagSet) {
	f.StringVar(&k.keyFile, "encryption-key-file", "", "file with the key of an encrypted stream: 32 bytes in base64 (none: "+keyVariable+")")
}

// key returns the key, or nil if none is given.
func (k *keyFlag) key() (*s2.EncryptionKey, error) {
	source, text := keyVariable, os.Getenv(keyVariable)
	if k.keyFile != "" {
		content, err := linefile.ReadFile(k.keyFile)
		if pathErr, ok := errors.AsType[*os.PathError](err); ok { // The name may be a key, given by mistake.
			err = pathErr.Err
		}
		if err != nil {
			return nil, fmt.Errorf("--encryption-key-file cannot be read: %w", err)
		}
		source, text = "--encryption-key-file", string(content)
	} else if text == "" {
		return nil, nil
	}
	key, err := s2.ParseEncryptionKey(human.Clean(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w: make one with openssl rand -base64 32", source, err)
	}
	return key, nil
}

// keyedClient is client, with the key if one is given.
func (s *streamCommand) keyedClient() (*client.Client, error) {
	key, err := s.key()
	switch {
	case err != nil:
		return nil, err
	case key == nil:
		return s.client()
	}
	return s.client(client.EncryptionKey(*key))
}

// warnIfPlain warns if a key is given for a stream that ignores it, as far as the token may find that out.
func (s *streamCommand) warnIfPlain(ctx context.Context, c *cobra.Command, name string) {
	if s.keyFile == "" && os.Getenv(keyVariable) == "" {
		return
	}
	if cl, err := s.client(); err == nil && isPlain(ctx, cl, s.basin, name) {
		warn(c, "%s is not encrypted, so the key is ignored and the records are stored in plaintext: nova basin set --cipher %s encrypts a basin's new streams", human.Quote(s.basin+"/"+name), s2.AES256GCM)
	}
}

// isPlain reports whether a stream is known to be plain, or would be if an append created it.
func isPlain(ctx context.Context, cl *client.Client, basin, name string) bool {
	for info, err := range cl.Streams(ctx, basin, name) {
		if err != nil || info.Name == name {
			return err == nil && info.Cipher == nil
		}
		break // The name itself would have come first.
	}
	config, err := cl.BasinConfig(ctx, basin)
	return err == nil && config.CreateStreamOnAppend && config.StreamCipher == nil
}

// cipherFlag is a basin's --cipher.
type cipherFlag struct{ change s2.Change[string] }

func (c *cipherFlag) register(f *pflag.FlagSet) {
	f.Func("cipher", "`cipher` with which new streams are encrypted, by keys that clients keep: "+s2.AES256GCM+" or none", func(name string) error {
		if c.change = s2.To(name); name == "none" {
			c.change = s2.Unset[string]()
		} else if name != s2.AES256GCM {
			return fmt.Errorf("give %s or none", s2.AES256GCM)
		}
		return nil
	})
	onlyOnCommandLine(f, "cipher")
}
