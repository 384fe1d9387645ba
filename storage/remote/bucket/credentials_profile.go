package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file takes the credentials for an S3 bucket from a profile in ~/.aws.

// profileSource returns the source for the chosen profile. If the profile has no keys of its own, minio-go gets them, from
// the profile's credential_process or by SSO.
func profileSource(transport *http.Transport) (keySource, error) {
	name := "the AWS profile " + profileName()
	profile, err := readProfile()
	switch {
	case err != nil:
		return keySource{}, err
	case profile["role_arn"] != "": // minio-go would ignore it
		return keySource{}, fmt.Errorf("%s has role_arn, which is not supported; "+
			"use credential_process, or AWS_ROLE_ARN with AWS_WEB_IDENTITY_TOKEN_FILE", name)
	case !hasCredentials(profile):
		return keySource{}, fmt.Errorf("%s is missing or has no credentials; check AWS_PROFILE and ~/.aws/credentials", name)
	case profile["aws_access_key_id"] != "" || profile["aws_secret_access_key"] != "":
		// Read the keys here, because minio-go would need a readable home directory.
		return keySource{name: name, local: true, load: func(context.Context) (credentials.Value, error) {
			profile, err := readProfile() // at each load, because the keys in the file may have changed
			return keyValue(profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]), err
		}}, nil
	}
	return providerSource(name, &credentials.FileAWSCredentials{}, transport), nil
}

func profileName() string { return cmp.Or(os.Getenv("AWS_PROFILE"), "default") }

func hasCredentials(profile map[string]string) bool {
	for _, name := range []string{"aws_access_key_id", "aws_secret_access_key", "credential_process", "sso_role_name", "role_arn"} {
		if profile[name] != "" {
			return true
		}
	}
	return false
}

// readProfile returns the settings of the chosen profile in AWS's shared files. Like minio-go, it reads them from the
// operating system's file system, and not from the broker's vfs.FS. The credentials file overrides the config file.
func readProfile() (map[string]string, error) {
	profile := map[string]string{}
	sharedFiles := []struct{ variable, name string }{
		{"AWS_CONFIG_FILE", "config"},
		{"AWS_SHARED_CREDENTIALS_FILE", "credentials"},
	}
	for _, shared := range sharedFiles {
		named := os.Getenv(shared.variable)
		file := cmp.Or(named, filepath.Join("/", os.Getenv("HOME"), ".aws", shared.name))
		data, err := vfs.ReadFile(vfs.OS(), file, maxFileBytes)
		// Services often cannot read their home directory. An unreadable file is therefore an error only if a variable names it.
		unreadableInHome := err != nil && named == ""
		if errors.Is(err, fs.ErrNotExist) || unreadableInHome {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", shared.variable, err)
		}
		sections, err := ini.LoadSources(ini.LoadOptions{SpaceBeforeInlineComment: true, AllowNestedValues: true}, data)
		if err != nil { // err is not passed on, because it may quote a secret
			return nil, fmt.Errorf("%s is not in INI format", file)
		}
		// The section is called [NAME] in the credentials file, and [profile NAME] in the config file.
		maps.Copy(profile, sections.Section(profileName()).KeysHash())
		maps.Copy(profile, sections.Section("profile "+profileName()).KeysHash())
	}
	return profile, nil
}
