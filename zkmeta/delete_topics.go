package zkmeta

// DeleteTopicsPath is the parent of the requests to delete a topic. A request is a node
// that has the topic's name. The controller deletes it when the topic is deleted.
const DeleteTopicsPath = "/admin/delete_topics"

// checkedDeletion is the data of a request that a broker has made after it has checked the rules for topics. The requests of Kafka
// and of old tools have no data, and Kafka does not read it.
const checkedDeletion = `{"version":1,"checked":true}`

// DeleteTopicPath returns the path of the request to delete one topic.
func DeleteTopicPath(topic string) string { return DeleteTopicsPath + "/" + topic }
