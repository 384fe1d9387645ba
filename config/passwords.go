package config

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/config/internal/passwords"
)

// Passwords in the dynamic configuration of a broker are encrypted in ZooKeeper. Settings keeps them decrypted. An encoder encrypts and
// decrypts with one secret. While the operator changes the secret, s.oldEncoder has the previous one.

// setEncoders sets the encoders of passwords from the properties in the broker's configuration file.
func (s *Settings) setEncoders(v values) (err error) {
	if s.encoder, err = encoderWith(v, "password.encoder.secret"); err != nil {
		return err
	}
	s.oldEncoder, err = encoderWith(v, "password.encoder.old.secret")
	return err
}

// encoderWith returns an encoder, or nil if the property with its secret is not set. As in Kafka, an
// empty secret counts as set.
func encoderWith(v values, secretProperty string) (*passwords.Encoder, error) {
	text, given := v.lookup(secretProperty)
	if !given {
		return nil, nil
	}
	return passwords.New(passwords.Config{
		Secret:     text,
		KeyFactory: v.string("password.encoder.keyfactory.algorithm"),
		Cipher:     v.string("password.encoder.cipher.algorithm"),
		KeyLength:  int(v.int32("password.encoder.key.length")),
		Iterations: int(v.int32("password.encoder.iterations")),
	})
}

// isPassword reports whether the value of a dynamic property is encrypted in ZooKeeper.
func isPassword(name string) bool {
	p := brokerTable.byName[baseProperty(name)]
	return p != nil && p.kind == kindPassword && p.mode != readOnly // a read-only property cannot be set in ZooKeeper
}

// ErrNoSecret means that there is no password.encoder.secret.
var ErrNoSecret = refuse("Password encoder secret not configured")

// decrypt returns properties with readable passwords, and the reasons for those that cannot be read.
func (s *Settings) decrypt(properties map[string]string) (readable map[string]string, unreadable map[string]error) {
	readable = make(map[string]string, len(properties))
	unreadable = map[string]error{}
	for name, value := range properties {
		if isPassword(name) {
			password, err := s.password(value)
			if err != nil {
				unreadable[name] = fmt.Errorf("%s cannot be decrypted: %w", name, err)
				continue
			}
			value = password
		}
		readable[name] = value
	}
	return readable, unreadable
}

// password decrypts a password with the present secret, or else with the old one. If both fail, it returns the first error.
func (s *Settings) password(encrypted string) (string, error) {
	if s.encoder == nil {
		return "", ErrNoSecret
	}
	password, err := s.encoder.Decode(encrypted)
	if err != nil && s.oldEncoder != nil {
		if before, oldErr := s.oldEncoder.Decode(encrypted); oldErr == nil {
			return before, nil
		}
	}
	return password, err
}

// EncryptDynamic returns the value of a dynamic property as it is stored in ZooKeeper: passwords are
// encrypted. The error is ErrNoSecret if there is no password.encoder.secret.
func (s *Settings) EncryptDynamic(name, value string) (string, error) {
	if !isPassword(name) {
		return value, nil
	}
	if s.encoder == nil {
		return "", ErrNoSecret
	}
	return s.encoder.Encode(value)
}

// Reencrypt finds the passwords that were encrypted with password.encoder.old.secret, and encrypts
// them with password.encoder.secret. stored is the configuration in ZooKeeper, and is changed in
// place. Reencrypt reports whether there were any such passwords.
func (s *Settings) Reencrypt(stored map[string]string) (changed bool, err error) {
	if s.oldEncoder == nil || s.encoder == nil {
		return false, nil
	}
	for name, value := range stored {
		if !isPassword(name) {
			continue
		}
		if _, err := s.encoder.Decode(value); err == nil {
			continue // it has the present secret already
		}
		password, err := s.oldEncoder.Decode(value)
		if err != nil {
			continue // neither secret fits; decrypt reports that when the configuration is applied
		}
		if stored[name], err = s.encoder.Encode(password); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}
