package protocol

// This file has the shapes of the requests that concern authentication, ACLs and quotas, and of some of their responses.

var saslHandshakeRequest = request(1,
	str("Mechanism"),
)

var saslHandshakeResponse = response(1,
	i16("ErrorCode"),
	array("Mechanisms", str),
)

var describeAclsRequest = request(3,
	i8("ResourceTypeFilter"),
	str("ResourceNameFilter"),
	i8("PatternTypeFilter").since(1),
	str("PrincipalFilter"),
	str("HostFilter"),
	i8("Operation"),
	i8("PermissionType"),
)

var describeAclsResponse = response(3,
	i32("ThrottleTimeMs"),
	i16("ErrorCode"),
	str("ErrorMessage"),
	list("Resources",
		i8("ResourceType"),
		str("ResourceName"),
		i8("PatternType").since(1),
		list("Acls",
			str("Principal"),
			str("Host"),
			i8("Operation"),
			i8("PermissionType"),
		),
	),
)

var createAclsRequest = request(3,
	list("Creations",
		i8("ResourceType"),
		str("ResourceName"),
		i8("ResourcePatternType").since(1),
		str("Principal"),
		str("Host"),
		i8("Operation"),
		i8("PermissionType"),
	),
)

var deleteAclsRequest = request(3,
	list("Filters",
		i8("ResourceTypeFilter"),
		str("ResourceNameFilter"),
		i8("PatternTypeFilter").since(1),
		str("PrincipalFilter"),
		str("HostFilter"),
		i8("Operation"),
		i8("PermissionType"),
	),
)

var saslAuthenticateRequest = request(2,
	blob("AuthBytes"),
)

var saslAuthenticateResponse = response(2,
	i16("ErrorCode"),
	str("ErrorMessage"),
	blob("AuthBytes"),
	i64("SessionLifetimeMs").since(1),
)

var createDelegationTokenRequest = request(3,
	str("OwnerPrincipalType").since(3),
	str("OwnerPrincipalName").since(3),
	list("Renewers",
		str("PrincipalType"),
		str("PrincipalName"),
	),
	i64("MaxLifetimeMs"),
)

var renewDelegationTokenRequest = request(2,
	blob("Hmac"),
	i64("RenewPeriodMs"),
)

var expireDelegationTokenRequest = request(2,
	blob("Hmac"),
	i64("ExpiryTimePeriodMs"),
)

var describeDelegationTokenRequest = request(3,
	list("Owners",
		str("PrincipalType"),
		str("PrincipalName"),
	),
)

var describeClientQuotasRequest = request(1,
	list("Components",
		str("EntityType"),
		i8("MatchType"),
		str("Match"),
	),
	i8("Strict"),
)

var alterClientQuotasRequest = request(1,
	list("Entries",
		list("Entity",
			str("EntityType"),
			str("EntityName"),
		),
		list("Ops",
			str("Key"),
			i64("Value"),
			i8("Remove"),
		),
	),
	i8("ValidateOnly"),
)

var describeUserScramCredentialsRequest = request(0,
	list("Users",
		str("Name"),
	),
)

var alterUserScramCredentialsRequest = request(0,
	list("Deletions",
		str("Name"),
		i8("Mechanism"),
	),
	list("Upsertions",
		str("Name"),
		i8("Mechanism"),
		i32("Iterations"),
		blob("Salt"),
		blob("SaltedPassword"),
	),
)
