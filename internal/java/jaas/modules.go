package jaas

// The classes of the login modules that mean something to a broker.
const (
	Plain       = "org.apache.kafka.common.security.plain.PlainLoginModule"
	Scram       = "org.apache.kafka.common.security.scram.ScramLoginModule"
	OAuthBearer = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	Kerberos    = "com.sun.security.auth.module.Krb5LoginModule"
)
